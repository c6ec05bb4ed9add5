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
var errWouldAwaitJailEnd = errors.New("the effect would wait for the end of the jail period")

// Preview implements chain.Previewer. It plans the transaction as Stake, Unstake or Unjail would, and simulates it.
func (a *Adapter) Preview(ctx context.Context, tx chain.PlannedTx) error {
	op, err := a.operatorFor(tx.Keys)
	if err != nil {
		return err
	}
	previewAdapter := a.copyForPreview(tx)
	var planTx txPlanner
	switch tx.Kind {
	case chain.TxStake:
		amount, err := a.parseStakeAmount(tx.Amount)
		if err != nil {
			return err
		}
		planTx = previewAdapter.stakePlanner(op, tx.StakeRequest, amount)
	case chain.TxUnstake:
		planTx = previewAdapter.unstakePlanner(op)
	case chain.TxUnjail:
		planTx = previewAdapter.unjailPlanner(op, tx.Displace)
	default:
		return fmt.Errorf("unknown effect %q", tx.Kind)
	}
	_, err = previewAdapter.transact(ctx, op, planTx, previewAdapter.simulatingExecutor(op, chain.Origin{}))
	if errors.Is(err, errWouldAwaitJailEnd) {
		return nil
	}
	return err
}

// PreviewSlot is the part of Preview that checks whether a new validator gets a slot in the active set. It needs
// neither funds nor an operator key.
func (a *Adapter) PreviewSlot(ctx context.Context, tx chain.PlannedTx) error {
	op, amount, err := a.parseStakeRequest(tx.StakeRequest)
	if err != nil {
		return err
	}
	return a.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) error {
		stakingParams, height, err := queryAs(ctx, a, endpoint, pathStakingParams, nil, atLatestHeight, parseStakingParams)
		if err != nil {
			return err
		}
		state := validatorState{params: stakingParams, height: height, selfDelegation: new(big.Int)}
		return a.copyForPreview(tx).reserveSlot(ctx, endpoint, state, joiningValidator{operator: op, tokens: amount, checkDisplacement: tx.Displace})
	})
}

// copyForPreview returns a copy of the adapter, so that a preview does not reserve slots of the active set in the real
// adapter (see reserveSlot). The copy starts with a reserved slot for each validator that would join the set before tx.
func (a *Adapter) copyForPreview(tx chain.PlannedTx) *Adapter {
	reserved := map[string]int64{}
	maps.Copy(reserved, tx.EarlierJoins)
	return &Adapter{
		Nodes: a.Nodes, settings: a.settings, maxJailWait: a.maxJailWait, previewing: true,
		reservedSlots: reserved, operators: map[string]operator{},
	}
}
