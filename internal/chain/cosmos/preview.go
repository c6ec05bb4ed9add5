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

// errWouldAwaitJailEnd means that the real transaction would first wait for a short jail period to end. No simulation
// would succeed before then, so Preview stops and reports success.
var errWouldWait = errors.New("the effect would wait for the end of the jail period")

// Preview implements chain.Previewer. It plans the transaction as Stake, Unstake or Unjail would, and simulates it.
func (a *Adapter) Preview(ctx context.Context, tx chain.PlannedTx) error {
	op, err := a.operator(tx.Keys)
	if err != nil {
		return err
	}
	previewAdapter := a.forPreview(tx)
	var planTx planner
	switch tx.Effect {
	case chain.Stake:
		amount, err := a.amount(tx.Amount)
		if err != nil {
			return err
		}
		planTx = previewAdapter.stakePlanner(op, tx.StakeRequest, amount)
	case chain.Unstake:
		planTx = previewAdapter.unstakePlanner(op)
	case chain.Unjail:
		planTx = previewAdapter.unjailPlanner(op, tx.Displace)
	default:
		return fmt.Errorf("unknown effect %q", tx.Effect)
	}
	_, err = previewAdapter.transact(ctx, op, planTx, previewAdapter.simulator(op, chain.Origin{}))
	if errors.Is(err, errWouldWait) {
		return nil
	}
	return err
}

// PreviewSlot is the part of Preview that checks whether a new validator gets a slot in the active set. It needs
// neither funds nor an operator.
func (a *Adapter) PreviewPlace(ctx context.Context, tx chain.PlannedTx) error {
	op, amount, err := a.parseStakeRequest(tx.StakeRequest)
	if err != nil {
		return err
	}
	return a.Use(ctx, func(ctx context.Context, endpoint chain.Endpoint) error {
		stakingParams, height, err := queryAs(ctx, a, endpoint, pathParams, nil, atLatestHeight, parseParams)
		if err != nil {
			return err
		}
		state := validatorState{params: stakingParams, height: height, selfDelegation: new(big.Int)}
		return a.forPreview(tx).reservePlace(ctx, endpoint, state, entrant{operator: op, tokens: amount, displace: tx.Displace})
	})
}

// copyForPreview returns a copy of the adapter with its own reservations. In the copy, only the validators that join
// before tx have reserved slots in the active set.
func (a *Adapter) forPreview(tx chain.PlannedTx) *Adapter {
	reserved := map[string]int64{}
	maps.Copy(reserved, tx.After)
	return &Adapter{
		Nodes: a.Nodes, settings: a.settings, maxJailWait: a.maxJailWait, previewing: true,
		places: reserved, operators: map[string]operator{},
	}
}
