package cosmos

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/big"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

var _ chain.Previewer = (*Adapter)(nil)

// errWouldWait ends a preview successfully if the real transaction would first wait for a short jail period.
// No simulation would succeed before that period ends.
var errWouldWait = errors.New("the effect would wait for the end of the jail period")

// Preview implements chain.Previewer. It plans the transaction as Stake, Unstake or Unjail would, and simulates it.
func (a *Adapter) Preview(ctx context.Context, tx chain.PlannedTx) error {
	op, err := a.operator(tx.Keys)
	if err != nil {
		return err
	}
	preview := a.forPreview(tx)
	var decide planner
	switch tx.Effect {
	case chain.Stake:
		amount, err := a.amount(tx.Amount)
		if err != nil {
			return err
		}
		decide = preview.stakePlanner(op, tx.StakeRequest, amount)
	case chain.Unstake:
		decide = preview.unstakePlanner(op)
	case chain.Unjail:
		decide = preview.unjailPlanner(op, tx.Displace)
	default:
		return fmt.Errorf("unknown effect %q", tx.Effect)
	}
	_, err = preview.transact(ctx, op, decide, preview.simulator(op, chain.Origin{}))
	if errors.Is(err, errWouldWait) {
		return nil
	}
	return err
}

// PreviewPlace is the part of Preview that checks the place of a new validator in the active set. It needs
// neither funds nor an operator.
func (a *Adapter) PreviewPlace(ctx context.Context, tx chain.PlannedTx) error {
	op, amount, err := a.parseStakeRequest(tx.StakeRequest)
	if err != nil {
		return err
	}
	return a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		p, height, err := queryAs(ctx, a, e, pathParams, nil, 0, parseParams)
		if err != nil {
			return err
		}
		state := validatorState{params: p, height: height, selfDelegation: new(big.Int)}
		return a.forPreview(tx).reservePlace(ctx, e, state, entrant{operator: op, tokens: amount, displace: tx.Displace})
	})
}

// forPreview returns a copy of the adapter in which only the validators of tx.After have reserved places in the active set.
func (a *Adapter) forPreview(tx chain.PlannedTx) *Adapter {
	places := map[string]int64{}
	maps.Copy(places, tx.After)
	return &Adapter{
		Nodes: a.Nodes, settings: a.settings, maxJailWait: a.maxJailWait, previewing: true,
		places: places, operators: map[string]operator{},
	}
}
