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
// this is a dry run, in which s.LockHold is nil because the run holds no lock.
func Plan(ctx context.Context, s *step.Session) (step.Result, error) {
	if len(s.Common.Names) != 1 {
		return step.Result{}, fault.New(fault.Config, "unjail takes exactly one validator, not %d", len(s.Common.Names)).
			WithAdvice("name one validator")
	}
	ordinal, _ := s.Layout.Ordinal(s.Common.Names[0]) // the name was validated when the session was set up
	observed, err := planning.TakeCensus(ctx, s)
	if err != nil {
		return step.Result{}, err
	}
	unjailPlan, err := plan.MakeUnjail(s.Network, observed, s.DesiredValidators, ordinal)
	if err != nil {
		return step.Result{}, err
	}
	if validator := observed.Get(ordinal); validator.StakingRecord.Status == chain.Jailed {
		// The chain node must be synced. A real run skips this check if the pod is ready: the node is then probably
		// just a few blocks behind, and the unjail step waits until it has caught up.
		if s.LockHold == nil || !workload.IsReady(validator.Pod) {
			err = plan.RequireSynced(observed, validator)
		}
		if err := cmp.Or(err, plan.CheckUnjailNeedsNoRoll(s.Network, observed, validator), staking.CheckChainNotHalted(s, observed, unjailPlan)); err != nil {
			return step.Result{}, err
		}
		// Predict whether the chain would accept the transaction.
		const syncTimeout = 0
		if err := fault.JoinByOrdinal(staking.Preview(ctx, s, observed, unjailPlan, syncTimeout)); err != nil {
			return step.Result{}, err
		}
	}
	res, err := planning.PrintPlan(s, unjailPlan)
	if err == nil && s.LockHold != nil {
		err = planning.RecordPlan(ctx, s, unjailPlan)
	}
	return res, err
}
