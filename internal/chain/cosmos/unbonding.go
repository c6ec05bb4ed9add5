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

// This file has the checks and the errors that concern the unbonding period.

// checkUnbondingTime returns an error for an undelegation that would halt the chain permanently.
//
// A validator that undelegates in block H still votes on block H+1. In block H+2, x/slashing and x/distribution look
// up that voter, and fail the block if it does not exist. x/staking deletes a validator without delegations when its
// unbonding ends, so the unbonding time must be at least two block intervals.
func (a *Adapter) checkUnbondingTime(ctx context.Context, endpoint chain.Endpoint, state validatorState, op operator) error {
	delegatedByOthers := new(big.Int).Sub(state.record.tokens, state.selfDelegation)
	if delegatedByOthers.Cmp(big.NewInt(1)) > 0 { // a single token can be a rounding error in the conversion from shares
		return nil // other delegators keep the validator from being deleted
	}
	interval, err := a.shortestBlockInterval(ctx, endpoint, state.height)
	if err != nil || state.params.unbondingTime >= 2*interval {
		return err
	}
	return fault.New(fault.Refused, "undelegating the stake of validator %s would halt chain %s permanently: "+
		"unbonding takes %s and a block takes %s, so the chain would delete the validator before processing its last vote",
		op.valoper, a.ChainID(), state.params.unbondingTime, interval.Round(time.Millisecond)).
		WithAdvice("first raise the staking parameter unbonding_time to more than two block times, with a governance proposal")
}

// explainUnbonding extends an error about insufficient funds: it adds how many of the operator's tokens are still
// unbonding, and when they return. If they cover the missing amount, the result is a chain.TemporaryError. This
// explanation is optional, so a failed query leaves the error unchanged.
func (a *Adapter) explainUnbonding(ctx context.Context, endpoint chain.Endpoint, op operator, missing *big.Int, fundsErr *fault.Error) error {
	entries, _, err := queryAs(ctx, a, endpoint, pathUnbonding, delegationRequest(op.account, op.valoper), atLatestHeight, parseUnbonding)
	if err != nil || len(entries) == 0 {
		return fundsErr
	}
	node, err := a.Status(ctx, endpoint)
	if err != nil {
		return fundsErr
	}
	// A change of unbonding_time can make a later entry end first.
	slices.SortFunc(entries, compareCompletionTime)
	returning := new(big.Int)
	for _, entry := range entries {
		returning.Add(returning, entry.tokens)
		if returning.Cmp(missing) >= 0 {
			endText := formatCompletionTime(entry.completionTime)
			fundsErr = fundsErr.Because("%s%s is still unbonding, and returns to the account by itself at %s", returning, a.denom, endText)
			return &chain.TemporaryError{
				Err:       fundsErr.WithAdvice("rerun after %s, or %s", endText, fundsErr.Advice),
				Remaining: entry.completionTime.Sub(node.BlockTime),
			}
		}
	}
	return fundsErr.Because("%s%s is still unbonding, and returns to the account by itself at %s, but that is not enough",
		returning, a.denom, formatCompletionTime(entries[len(entries)-1].completionTime))
}

// maxEntriesError is the error for an operator that has as many unbonding entries as the parameter max_entries allows.
func maxEntriesError(state validatorState, op operator) error {
	first := slices.MinFunc(state.unbonding, compareCompletionTime)
	limitErr := fault.New(fault.Chain, "validator %s has %d unbonding entries, the maximum that the chain allows (max_entries)",
		op.valoper, len(state.unbonding)).
		WithAdvice("wait until %s, when the first entry completes", formatCompletionTime(first.completionTime))
	return &chain.TemporaryError{Err: limitErr, Remaining: first.completionTime.Sub(state.blockTime)}
}

func compareCompletionTime(x, y unbondingEntry) int {
	return x.completionTime.Compare(y.completionTime)
}

// formatCompletionTime rounds up to a whole second, so that the unbonding is complete at the printed time.
func formatCompletionTime(end time.Time) string { return end.Add(time.Second - 1).Format(time.RFC3339) }

// shortestBlockInterval estimates the block time as the shortest of the last few block intervals. An average could be
// distorted by a halt. The chain's first block is ignored, because it carries the genesis time. The result is 0 if
// fewer than two usable blocks remain.
func (a *Adapter) shortestBlockInterval(ctx context.Context, endpoint chain.Endpoint, height int64) (shortest time.Duration, err error) {
	const blocks = 4
	var previousTime time.Time
	for blockHeight := max(2, height-blocks); blockHeight <= height; blockHeight++ {
		blockTime, err := a.BlockTime(ctx, endpoint, blockHeight)
		var pruned chain.PrunedError
		if errors.As(err, &pruned) && pruned.Lowest > blockHeight {
			blockHeight = pruned.Lowest // resume after the node's lowest block, which might be the chain's first block
			continue
		}
		if err != nil {
			return 0, err
		}
		if interval := blockTime.Sub(previousTime); !previousTime.IsZero() && (shortest == 0 || interval < shortest) {
			shortest = interval
		}
		previousTime = blockTime
	}
	return shortest, nil
}
