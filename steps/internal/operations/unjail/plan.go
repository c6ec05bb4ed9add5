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

// Plan plans the unjailing of one validator.
func Plan(ctx context.Context, s *step.Session) (step.Result, error) {
	if len(s.Common.Names) != 1 {
		return step.Result{}, fault.New(fault.Config, "unjail takes exactly one validator, not %d", len(s.Common.Names)).
			Hint("name one validator")
	}
	o, _ := s.Order.Ordinal(s.Common.Names[0]) // Session.Choose has checked the name
	c, err := planning.Census(ctx, s)
	if err != nil {
		return step.Result{}, err
	}
	p, err := plan.MakeUnjail(c, s.Wanted, o)
	if err != nil {
		return step.Result{}, err
	}
	if v := c.Get(o); v.Record.Status == chain.Jailed {
		// The node of a ready pod may be just a few blocks behind; the step unjail waits for it.
		if s.Held == nil || !workload.Ready(v.Pod) {
			err = plan.RefuseUnsynced(c, v)
		}
		if err := cmp.Or(err, plan.RefuseUnfixed(s.Network, c, v), staking.RefuseHalted(s, c, p)); err != nil {
			return step.Result{}, err
		}
		if err := fault.ByOrdinal(staking.Preview(ctx, s, c, p, 0)); err != nil {
			return step.Result{}, err
		}
	}
	res, err := planning.Show(s, p)
	if err == nil && s.Held != nil {
		err = planning.Record(ctx, s, p)
	}
	return res, err
}
