package membership

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/staking"
)

// checkStakesAndListDelegations checks the description and commission of each validator that a plan creates, so that a
// mistake is reported before the node has synced. It also adds the delegations of the leaving validators to the plan.
func checkStakesAndListDelegations(ctx context.Context, s *step.Session, observed *census.Census, scalePlan *plan.Plan) error {
	if observed.IsHalted() { // no transaction is possible, and nothing may delay the start of missing pods
		return nil
	}
	if !operation.Get(scalePlan.Operation).OnlyStakes() {
		if err := s.ReadDelegations(ctx, observed, plan.LeavingValidators(observed, s.DesiredValidators)); err != nil {
			return err
		}
	}
	for _, change := range scalePlan.Changes {
		switch validator := observed.Get(change.Ordinal); {
		case change.Action == "stake" && validator.StakingRecord.Address == "":
			if err := checkProfile(ctx, s, validator.Ordinal); err != nil {
				return err
			}
		case validator.Delegated != "":
			scalePlan.Delegations = append(scalePlan.Delegations, plan.Delegation{Validator: change.Pod, Amount: validator.Delegated})
		}
	}
	return nil
}

// checkProfile checks the description and commission that spec.stake.validators specifies for a validator.
func checkProfile(ctx context.Context, s *step.Session, ordinal int) error {
	moniker, profile := staking.MonikerAndProfile(s, ordinal)
	if profiler, ok := s.Adapter.(chain.ProfileChecker); ok {
		return profiler.CheckProfile(ctx, moniker, profile)
	}
	if profile != (chain.ValidatorProfile{}) {
		return fault.New(fault.Config, "the %s adapter cannot set the description or commission of %s",
			s.Network.Spec.Chain.Adapter, s.Layout.DisplayName(ordinal)).
			WithAdvice("keep only name, operator and moniker in its entry of spec.stake.validators")
	}
	return nil
}
