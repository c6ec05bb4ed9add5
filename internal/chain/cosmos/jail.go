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

// decimals is the number of fractional digits in an SDK decimal.
const decimals = 18

// slashingParams are the downtime parameters of x/slashing.
type slashingParams struct {
	window    int64    // signed_blocks_window
	minSigned *big.Int // min_signed_per_window, times 10^18
}

func parseSlashingParams(raw []byte) (slashingParams, error) {
	p := slashingParams{minSigned: new(big.Int)}
	inner, err := bytesField(raw, fieldQueryResult)
	if err != nil {
		return p, err
	}
	err = forEachField(inner, func(f field) (err error) {
		switch {
		case f.is(fieldSlashingWindow, protowire.VarintType):
			p.window = int64(f.varint)
		case f.is(fieldSlashingMinSigned, protowire.BytesType):
			p.minSigned, err = decodeInt(f.bytes)
		}
		return err
	})
	if err == nil && p.window <= 0 {
		err = fmt.Errorf("%w: no signed blocks window", errMalformed)
	}
	return p, err
}

// maxMissed returns how many blocks of the window a validator may miss.
func (p slashingParams) maxMissed() int64 {
	one := new(big.Int).Exp(big.NewInt(10), big.NewInt(decimals), nil)
	need := new(big.Int).Mul(p.minSigned, big.NewInt(p.window))
	// Round the required blocks up, so that the result never exceeds what the chain allows.
	need.Add(need, new(big.Int).Sub(one, big.NewInt(1))).Div(need, one)
	return p.window - need.Int64()
}

// parseMissed reads how many blocks of the window a validator has missed.
func parseMissed(raw []byte) (missed int64, err error) {
	inner, err := bytesField(raw, fieldQueryResult)
	if err != nil {
		return 0, err
	}
	err = forEachField(inner, func(f field) error {
		if f.is(fieldSigningMissedBlocks, protowire.VarintType) {
			missed = int64(f.varint)
		}
		return nil
	})
	return missed, err
}

// MayMiss implements chain.Jailer. The result is a lower bound, because earlier misses may leave the
// window in the meantime.
func (a *Adapter) MayMiss(ctx context.Context, id chain.Identity) (blocks int64, err error) {
	d, err := a.Downtime(ctx, id)
	if errors.Is(err, errNoSlashing) {
		return -1, nil
	}
	return d.Left(), transientIfImplemented(err)
}

// Downtime implements chain.DowntimeReporter.
func (a *Adapter) Downtime(ctx context.Context, id chain.Identity) (d chain.Downtime, err error) {
	valcons, err := a.valcons(id.Address)
	if err != nil {
		return d, err
	}
	err = a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		p, height, err := queryAs(ctx, a, e, pathSlashing, nil, 0, parseSlashingParams)
		if isUnknownPath(err) {
			return fault.New(fault.Chain, "chain %s has %w", a.ChainID(), errNoSlashing)
		}
		if err != nil {
			return err
		}
		missed, _, err := queryAs(ctx, a, e, pathSigning, signingRequest(valcons), height, parseMissed)
		d = chain.Downtime{Missed: missed, Allowed: p.maxMissed(), Window: p.window}
		return unlessNotFound(err)
	})
	return d, err
}

// transientIfImplemented converts the failure of a query to a fault.Transient, unless the application lacks
// that query. Otherwise a restart would continue as if the validator could not be jailed.
func transientIfImplemented(err error) error {
	r, refused := errors.AsType[*Refusal](err)
	if !refused || !fault.Is(err, fault.Chain) {
		return err
	}
	if !isUnknownPath(err) && !strings.Contains(r.Log, "code = Unimplemented") {
		return fault.New(fault.Transient, "%w", r)
	}
	return err
}
