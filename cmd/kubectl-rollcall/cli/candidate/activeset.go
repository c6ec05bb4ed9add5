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

// checkActiveSetHasRoom returns an error if a candidate (a new validator that is being prepared) could not enter the chain's active set when a
// later scale-up stakes it.
func (p *Plan) checkActiveSetHasRoom(ctx context.Context) error {
	// Take a census. It covers only the validators that have a pod or a stake, because the other validators may have no keys yet.
	observed, err := p.session.TakeCensus(ctx, census.Options{})
	if err != nil {
		p.addManualTask(remedy.New("check that the chain's active set has a place for each candidate; this command could not: %s",
			step.ToleratedErrorAdvice(err)))
		return nil
	}
	power, err := p.adapter.Power(p.network.Spec.Stake.Amount)
	if err != nil {
		return err
	}
	pendingPower := map[string]int64{} // by name, the voting power of the validators that the scale-up would stake earlier
	for _, ordinal := range p.validatorsAfterScaleUp() {
		if v := observed.Get(ordinal); v != nil && (v.IsStaked() || v.HasMovedKey()) {
			continue
		}
		name := p.layout.Name(ordinal)
		i := slices.IndexFunc(p.Validators, func(v genesis.Validator) bool { return v.Name == name })
		if i >= 0 && !p.AlreadyStaked.Has(ordinal) { // check only the candidates that have never staked
			request := chain.StakeRequest{
				Keys:     p.Validators[i].Keys,
				Amount:   p.network.Spec.Stake.Amount,
				Displace: plan.ExternalOnlyDisplacementCheck(observed),
			}
			if err := p.adapter.PreviewSlot(ctx, chain.PlannedTx{Kind: chain.TxStake, StakeRequest: request, EarlierJoins: pendingPower}); err != nil {
				return fault.New(fault.CodeOf(err), "%s could not be staked: %w", name, err)
			}
		}
		// EarlierJoins normally has operator addresses as keys, but this address may be unknown. The name can stand in for it, because the
		// key only breaks ties between validators with equal power.
		pendingPower[name] = power
	}
	return nil
}
