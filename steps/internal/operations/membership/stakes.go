package membership

import (
	"context"
	"fmt"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/staking"
)

// examineStakes checks the description and commission of each validator that a plan creates, so that a mistake is
// reported before the node has synced. It also adds the delegations of the leaving validators to the plan.
func examineStakes(ctx context.Context, s *step.Session, c *census.Census, p *plan.Plan) error {
	if c.Halted() { // no transaction is possible, and nothing may delay the start of missing pods
		return nil
	}
	for _, change := range p.Changes {
		v := c.Get(change.Ordinal)
		switch a, delegates := s.Adapter.(chain.Delegator); {
		case change.Transaction == "stake" && v.Record.Address == "":
			if err := checkProfile(ctx, s, v.Ordinal); err != nil {
				return err
			}
		case change.Transaction == "unstake" && delegates:
			amount, err := a.Delegated(ctx, v.Identity)
			if err != nil {
				return fmt.Errorf("read the delegations of %s: %w", c.Title(v.Ordinal), err)
			}
			if amount != "" {
				p.Delegations = append(p.Delegations, plan.Delegation{Validator: change.Pod, Amount: amount})
			}
		}
	}
	return nil
}

func checkProfile(ctx context.Context, s *step.Session, ordinal int) error {
	moniker, profile := staking.Profile(s, ordinal)
	if a, ok := s.Adapter.(chain.Profiler); ok {
		return a.CheckProfile(ctx, moniker, profile)
	}
	if profile != (chain.Profile{}) {
		return fault.New(fault.Config, "the %s adapter cannot set the description or commission of %s",
			s.Network.Spec.Chain.Adapter, s.Order.Title(ordinal)).
			Hint("keep only name, operator and moniker in its entry of spec.stake.validators")
	}
	return nil
}
