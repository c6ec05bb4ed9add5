package candidate

import (
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// refuseFullSet refuses candidates for which the scale-up would find no place in the chain's active set.
func (p *Plan) refuseFullSet(ctx context.Context) error {
	// The census, a snapshot of the network, has every validator with a pod or a stake. Other validators may have no
	// keys yet.
	c, err := p.session.Take(ctx, census.Options{})
	if err != nil {
		p.leaveToUser(remedy.New("check that the chain's active set has a place for each candidate; this command could not: %s",
			step.Tolerated(err)))
		return nil
	}
	power, err := p.adapter.Power(p.network.Spec.Stake.Amount)
	if err != nil {
		return err
	}
	earlier := map[string]int64{} // the voting power of the validators that the scale-up would stake first
	for _, ordinal := range p.validatorsAtCount() {
		if v := c.Get(ordinal); v != nil && (v.Staked() || v.Elsewhere()) {
			continue
		}
		name := p.order.Name(ordinal)
		i := slices.IndexFunc(p.Validators, func(v genesis.Validator) bool { return v.Name == name })
		if i >= 0 && !p.Members.Has(ordinal) { // a validator that has staked before is never refused
			request := chain.StakeRequest{
				Keys:     p.Validators[i].Keys,
				Amount:   p.network.Spec.Stake.Amount,
				Displace: plan.DisplacingExternal(c),
			}
			if err := p.adapter.PreviewPlace(ctx, chain.PlannedTx{Effect: chain.Stake, StakeRequest: request, After: earlier}); err != nil {
				return fault.New(fault.CodeOf(err), "%s could not be staked: %w", name, err)
			}
		}
		earlier[name] = power // keyed by name: the operator address may be unknown, and would only break a tie
	}
	return nil
}
