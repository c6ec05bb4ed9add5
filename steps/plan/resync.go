package plan

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/resync"
)

// planResync plans the replacement of one validator's chain data.
func planResync(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	if s.Common.Resume {
		return resume(ctx, s, cfg)
	}
	if len(s.Common.Names) != 1 {
		return step.Result{}, fault.New(fault.Config, "a resync takes exactly one validator, not %d", len(s.Common.Names)).Hint("name one validator")
	}
	request, err := cfg.Request()
	if err != nil {
		return step.Result{}, err
	}
	if s.Held != nil && !cfg.Yes && !request.KeepOld {
		return step.Result{}, fault.New(fault.Config, "a resync deletes the chain data of %s", s.Common.Names[0]).
			Hint("confirm with --yes, or keep the data with --keep-old (in a workflow: -p yes=true or -p keepOld=true)")
	}
	if _, err := finishPending(ctx, s, cfg); err != nil {
		return step.Result{}, err
	}
	if s.Held != nil && transition.Resynced(s) {
		return step.Result{Message: "an earlier attempt of this run has replaced the data"}, nil
	}
	gate := transition.NewGate(s, cfg.Patience)
	if _, err := gate.Units(ctx); err != nil {
		return step.Result{}, err
	}
	c, err := look(ctx, s)
	if err != nil {
		return step.Result{}, err
	}
	o, _ := s.Order.Ordinal(s.Common.Names[0]) // it is there: see Session.Choose
	v := c.Get(o)
	if v == nil || network.Entry(s.Network, o) == nil && s.Held != nil {
		return step.Result{}, fault.New(fault.Config, "%s is not a validator of this network yet", s.Common.Names[0]).Hint("list the validators with: kubectl rollcall status")
	}
	r := plan.Resyncing{Source: resync.Describe(request), KeepOld: request.KeepOld, DeleteFirst: request.DeleteFirst, Run: s.Common.RunUID}
	if gate.ContinuesResync(o, c.Units.Each[o], request) {
		return accept(ctx, s, plan.MakeResync(c, *v, r))
	}
	s.CompareAppHashes(ctx, c)
	mayMiss := transition.MayMiss(ctx, s, v)
	if c.Signs(*v) {
		r.MayMiss = max(0, mayMiss)
	}
	r.DeleteFirst = r.DeleteFirst || !c.Signs(*v) || c.Halted()
	if _, err = refuseNearUpgrade(ctx, s, c); err == nil {
		err = plan.RefuseResync(s.Network, c, v, mayMiss)
	}
	if err == nil {
		_, err = gate.PlanResync(ctx, c, *v, request)
	}
	if err != nil {
		return step.Result{}, err
	}
	return accept(ctx, s, plan.MakeResync(c, *v, r))
}
