package unjail

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/planning"
	"github.com/rollcall-dev/rollcall/steps/internal/staking"
)

// Plan checks that one validator can be unjailed, and prints the plan. It also records the plan in the status, unless
// this is a dry run, in which s.Held is nil because the run holds no lock.
func Plan(ctx context.Context, s *step.Session) (step.Result, error) {
	if len(s.Common.Names) != 1 {
		return step.Result{}, fault.New(fault.Config, "unjail takes exactly one validator, not %d", len(s.Common.Names)).
			Hint("name one validator")
	}
	ordinal, _ := s.Order.Ordinal(s.Common.Names[0]) // the name was validated when the session was set up
	observed, err := planning.Census(ctx, s)
	if err != nil {
		return step.Result{}, err
	}
	unjailPlan, err := plan.MakeUnjail(observed, s.Wanted, ordinal)
	if err != nil {
		return step.Result{}, err
	}
	if validator := observed.Get(ordinal); validator.Record.Status == chain.Jailed {
		// The node of a ready pod may be just a few blocks behind. A real run accepts that, because the unjail step
		// waits for it.
		if s.Held == nil || !workload.Ready(validator.Pod) {
			err = plan.RefuseUnsynced(observed, validator)
		}
		if err := cmp.Or(err, plan.RefuseUnfixed(s.Network, observed, validator), staking.RefuseHalted(s, observed, unjailPlan)); err != nil {
			return step.Result{}, err
		}
		// Predict whether the chain would accept the transaction.
		const syncTimeout = 0
		if err := fault.ByOrdinal(staking.Preview(ctx, s, observed, unjailPlan, syncTimeout)); err != nil {
			return step.Result{}, err
		}
	}
	res, err := planning.Show(s, unjailPlan)
	if err == nil && s.Held != nil {
		err = planning.Record(ctx, s, unjailPlan)
	}
	return res, err
}
