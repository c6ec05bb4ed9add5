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

// This file reads from x/slashing how many blocks a validator may still miss before it is jailed for downtime.

const pathSlashingParams = "/cosmos.slashing.v1beta1.Query/Params"

var errNoSlashing = errors.New("no x/slashing module")

// decimals is the number of fractional digits in an SDK decimal.
const decimals = 18

// slashingParams are the downtime parameters of x/slashing.
type slashingParams struct {
	window    int64    // signed_blocks_window
	minSigned *big.Int // min_signed_per_window, times 10^18
}

func parseSlashingParams(raw []byte) (slashingParams, error) {
	slashing := slashingParams{minSigned: new(big.Int)}
	inner, err := bytesField(raw, fieldQueryResult)
	if err != nil {
		return slashing, err
	}
	err = forEachField(inner, func(f field) (err error) {
		switch {
		case f.matches(fieldSlashingWindow, protowire.VarintType):
			slashing.window = int64(f.varint)
		case f.matches(fieldSlashingMinSigned, protowire.BytesType):
			slashing.minSigned, err = decodeInt(f.bytes)
		}
		return err
	})
	if err == nil && slashing.window <= 0 {
		err = fmt.Errorf("%w: no signed blocks window", errMalformed)
	}
	return slashing, err
}

// maxMissed returns how many blocks of the window a validator may miss.
func (p slashingParams) maxMissed() int64 {
	decimalOne := new(big.Int).Exp(big.NewInt(10), big.NewInt(decimals), nil)
	requiredBlocks := new(big.Int).Mul(p.minSigned, big.NewInt(p.window))
	// Round the required blocks up, so that the result never exceeds what the chain allows.
	requiredBlocks.Add(requiredBlocks, new(big.Int).Sub(decimalOne, big.NewInt(1))).Div(requiredBlocks, decimalOne)
	return p.window - requiredBlocks.Int64()
}

// parseMissed reads how many blocks of the window a validator has missed.
func parseMissed(raw []byte) (missed int64, err error) {
	inner, err := bytesField(raw, fieldQueryResult)
	if err != nil {
		return 0, err
	}
	err = forEachField(inner, func(f field) error {
		if f.matches(fieldSigningMissedBlocks, protowire.VarintType) {
			missed = int64(f.varint)
		}
		return nil
	})
	return missed, err
}

// MissableBlocks implements chain.DowntimeLimiter. The result is a lower bound: x/slashing counts missed blocks in a
// sliding window, so old misses stop counting as the chain advances. The result is -1 on a chain without x/slashing.
func (a *Adapter) MissableBlocks(ctx context.Context, id chain.Identity) (blocks int64, err error) {
	downtime, err := a.Downtime(ctx, id)
	if errors.Is(err, errNoSlashing) {
		return -1, nil
	}
	return downtime.RemainingMisses(), transientIfImplemented(err)
}

// Downtime implements chain.DowntimeReporter.
func (a *Adapter) Downtime(ctx context.Context, id chain.Identity) (downtime chain.Downtime, err error) {
	valcons, err := a.valconsAddress(id.Address)
	if err != nil {
		return downtime, err
	}
	err = a.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) error {
		slashing, height, err := queryAs(ctx, a, endpoint, pathSlashingParams, nil, atLatestHeight, parseSlashingParams)
		if isUnknownPath(err) {
			return fault.New(fault.Chain, "chain %s has %w", a.ChainID(), errNoSlashing)
		}
		if err != nil {
			return err
		}
		missed, _, err := queryAs(ctx, a, endpoint, pathSigningInfo, signingInfoRequest(valcons), height, parseMissed)
		downtime = chain.Downtime{Missed: missed, Allowed: slashing.maxMissed(), Window: slashing.window}
		return ignoreNotFound(err)
	})
	return downtime, err
}

// transientIfImplemented converts the chain's rejection of a query to a fault.Transient, unless the chain does not
// implement that query at all. The callers of MissableBlocks take an error that is not transient to mean that the chain
// never jails for downtime. They would then restart the validator without a limit on its downtime.
func transientIfImplemented(err error) error {
	rejection, isRejection := errors.AsType[*ABCIError](err)
	if !isRejection || !fault.HasCode(err, fault.Chain) {
		return err
	}
	if !isUnknownPath(err) && !strings.Contains(rejection.Log, "code = Unimplemented") {
		return fault.New(fault.Transient, "%w", rejection)
	}
	return err
}
