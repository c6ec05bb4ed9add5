package cosmos

import (
	"context"
	"errors"
	"math/big"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// outlivesItsVotes refuses a withdrawal that would stop the chain for good. A validator still
// votes on the block after the one that it withdraws in, and the chain looks up whoever voted
// one block later. Its record ends with the withdrawal, so that must take longer: see
// x/slashing and x/distribution, which fail the block otherwise.
func (a *Adapter) outlivesItsVotes(ctx context.Context, e chain.Endpoint, f facts, op operator) error {
	others := new(big.Int).Sub(f.record.tokens, f.own)
	if others.Cmp(big.NewInt(1)) > 0 { // 1 may be left of a division
		return nil // the record stays, for their sake
	}
	pace, err := a.pace(ctx, e, f.height)
	if err != nil || f.params.unbondingTime >= 2*pace {
		return err
	}
	return fault.New(fault.Refused, "undelegating the stake of validator %s would halt chain %s permanently: "+
		"unbonding takes %s and a block takes %s, so the chain would delete the validator before processing its last vote",
		op.valoper, a.ChainID(), f.params.unbondingTime, pace.Round(time.Millisecond)).
		Hint("first raise the staking parameter unbonding_time to more than two block times, with a governance proposal")
}

// explainUnbonding adds the operator's unbonding tokens to the refusal of an account that lacks tokens. The
// refusal is complete without them, so a failed query leaves it as it is.
func (a *Adapter) explainUnbonding(ctx context.Context, e chain.Endpoint, op operator, missing *big.Int, refusal *fault.Error) error {
	entries, _, err := ask(ctx, a, e, pathUnbonding, message(nil).str(1, op.account).str(2, op.valoper), 0, parseUnbonding)
	if err != nil || len(entries) == 0 {
		return refusal
	}
	node, err := a.Status(ctx, e)
	if err != nil {
		return refusal
	}
	// A change of unbonding_time can make a later entry end first.
	slices.SortFunc(entries, byEnd)
	returning := new(big.Int)
	for _, entry := range entries {
		returning.Add(returning, entry.tokens)
		if returning.Cmp(missing) >= 0 {
			at := formatEnd(entry.end)
			refusal = refusal.Because("%s%s is still unbonding, and returns to the account by itself at %s", returning, a.denom, at)
			return &chain.Temporary{Err: refusal.Hint("rerun after %s, or %s", at, refusal.Advice), Left: entry.end.Sub(node.BlockTime)}
		}
	}
	return refusal.Because("%s%s is still unbonding, and returns to the account by itself at %s, but that is not enough",
		returning, a.denom, formatEnd(entries[len(entries)-1].end))
}

// refuseAnotherEntry is the refusal of an operator that has reached max_entries.
func refuseAnotherEntry(f facts, op operator) error {
	first := slices.MinFunc(f.unbonding, byEnd)
	refusal := fault.New(fault.Chain, "validator %s has %d unbonding entries, the maximum that the chain allows (max_entries)", op.valoper, len(f.unbonding)).
		Hint("wait until %s, when the first entry completes", formatEnd(first.end))
	return &chain.Temporary{Err: refusal, Left: first.end.Sub(f.now)}
}

func byEnd(x, y withdrawal) int { return x.end.Compare(y.end) }

// formatEnd rounds up, so that an entry has ended at the printed time.
func formatEnd(end time.Time) string { return end.Add(time.Second - 1).Format(time.RFC3339) }

// pace is the shortest of the last few times between two blocks: a longer one may have been
// a pause. A chain's first block doesn't count, since it has the time of the genesis; a chain
// that has made only one more tells no pace yet.
func (a *Adapter) pace(ctx context.Context, e chain.Endpoint, height int64) (pace time.Duration, err error) {
	const blocks = 4
	var last time.Time
	for h := max(2, height-blocks); h <= height; h++ {
		t, err := a.Time(ctx, e, h)
		if p := (chain.Pruned{}); errors.As(err, &p) && p.Lowest > h { // perhaps its first block
			h = p.Lowest
			continue
		}
		if err != nil {
			return 0, err
		}
		if d := t.Sub(last); !last.IsZero() && (pace == 0 || d < pace) {
			pace = d
		}
		last = t
	}
	return pace, nil
}
