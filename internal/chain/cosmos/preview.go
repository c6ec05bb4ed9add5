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

// errWouldWait ends a preview where the effect waits for the end of a short jail period. No simulation
// would succeed before that.
var errWouldWait = errors.New("the effect would wait for the end of the jail period")

// Preview implements chain.Previewer. It makes the decision of the effect itself, and has a node simulate the result.
func (a *Adapter) Preview(ctx context.Context, tx chain.PlannedTx) error {
	op, err := a.operator(tx.Keys)
	if err != nil {
		return err
	}
	preview := a.after(tx)
	var decide decision
	switch tx.Effect {
	case chain.Stake:
		amount, err := a.amount(tx.Amount)
		if err != nil {
			return err
		}
		decide = preview.staking(op, tx.StakeRequest, amount)
	case chain.Unstake:
		decide = preview.unstaking(op)
	case chain.Unjail:
		decide = preview.unjailing(op, tx.Displace)
	default:
		return fmt.Errorf("unknown effect %q", tx.Effect)
	}
	_, err = preview.effect(ctx, op, decide, preview.rehearsing(op, chain.Origin{}))
	if errors.Is(err, errWouldWait) {
		return nil
	}
	return err
}

// PreviewPlace is the part of Preview that checks the place of a new validator in the active set. It needs
// neither funds nor an operator.
func (a *Adapter) PreviewPlace(ctx context.Context, tx chain.PlannedTx) error {
	op, amount, err := a.request(tx.StakeRequest)
	if err != nil {
		return err
	}
	return a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		p, height, err := ask(ctx, a, e, pathParams, nil, 0, parseParams)
		if err != nil {
			return err
		}
		f := facts{params: p, height: height, own: new(big.Int)}
		return a.after(tx).place(ctx, e, f, entrant{operator: op, tokens: amount, displace: tx.Displace})
	})
}

// after returns an adapter in which only the validators that join before a transaction have reserved their places.
func (a *Adapter) after(tx chain.PlannedTx) *Adapter {
	places := map[string]int64{}
	maps.Copy(places, tx.After)
	return &Adapter{Nodes: a.Nodes, settings: a.settings, jail: a.jail, previewing: true, places: places, operators: map[string]operator{}}
}
