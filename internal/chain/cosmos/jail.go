package cosmos

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

const pathSlashing = "/cosmos.slashing.v1beta1.Query/Params"

var errNoSlashing = errors.New("no x/slashing module")

// decimals of the numbers below 1 in the SDK's parameters.
const decimals = 18

// patience is what x/slashing allows everybody to miss.
type patience struct {
	window int64    // blocks
	signed *big.Int // least part of the window, times 10^18
}

func parsePatience(raw []byte) (patience, error) {
	p := patience{signed: new(big.Int)}
	inner, err := sub(raw, 1)
	if err != nil {
		return p, err
	}
	err = fields(inner, func(f field) (err error) {
		switch {
		case f.is(1, protowire.VarintType):
			p.window = int64(f.varint)
		case f.is(2, protowire.BytesType):
			p.signed, err = number(f.bytes)
		}
		return err
	})
	if err == nil && p.window <= 0 {
		err = fmt.Errorf("%w: no signed blocks window", errWire)
	}
	return p, err
}

// most is how many blocks of the window may be missed.
func (p patience) most() int64 {
	one := new(big.Int).Exp(big.NewInt(10), big.NewInt(decimals), nil)
	need := new(big.Int).Mul(p.signed, big.NewInt(p.window))
	// Rounded up, which is never more patient than the chain.
	need.Add(need, new(big.Int).Sub(one, big.NewInt(1))).Div(need, one)
	return p.window - need.Int64()
}

// parseMissed reads how many blocks of the window a validator has missed.
func parseMissed(raw []byte) (missed int64, err error) {
	inner, err := sub(raw, 1)
	if err != nil {
		return 0, err
	}
	err = fields(inner, func(f field) error {
		if f.is(6, protowire.VarintType) {
			missed = int64(f.varint)
		}
		return nil
	})
	return missed, err
}

// MayMiss implements chain.Jailer. Blocks that leave the window meanwhile aren't counted: the
// chain may allow more.
func (a *Adapter) MayMiss(ctx context.Context, id chain.Identity) (blocks int64, err error) {
	d, err := a.Downtime(ctx, id)
	if errors.Is(err, errNoSlashing) {
		return -1, nil
	}
	return d.Left(), unanswered(err)
}

// Downtime implements chain.DowntimeReporter.
func (a *Adapter) Downtime(ctx context.Context, id chain.Identity) (d chain.Downtime, err error) {
	valcons, err := a.valcons(id.Address)
	if err != nil {
		return d, err
	}
	err = a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		p, height, err := ask(ctx, a, e, pathSlashing, nil, 0, parsePatience)
		if isUnknownPath(err) {
			return fault.New(fault.Chain, "chain %s has %w", a.ChainID(), errNoSlashing)
		}
		if err != nil {
			return err
		}
		missed, _, err := ask(ctx, a, e, pathSigning, message(nil).str(1, valcons), height, parseMissed)
		d = chain.Downtime{Missed: missed, Allowed: p.most(), Window: p.window}
		return unlessNotFound(err)
	})
	return d, err
}

// unanswered makes the failure of a query that the application implements a fault.Transient, so that
// a restart does not continue as if there were no jail deadline.
func unanswered(err error) error {
	r, refused := errors.AsType[*Refusal](err)
	if refused && fault.Is(err, fault.Chain) && !isUnknownPath(err) && !strings.Contains(r.Log, "code = Unimplemented") {
		return fault.New(fault.Transient, "%w", r)
	}
	return err
}
