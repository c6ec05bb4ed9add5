package resync

import (
	"context"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
	"github.com/rollcall-dev/rollcall/steps/internal/planning"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// Plan plans the replacement of one validator's chain data.
func Plan(ctx context.Context, s *step.Session, opts planning.Options, source Source, confirmed bool) (step.Result, error) {
	if s.Common.Resume {
		return planning.Resume(ctx, s, opts)
	}
	request, err := checkRequest(s, source, confirmed)
	if err != nil {
		return step.Result{}, err
	}
	if _, err := planning.FinishPending(ctx, s, opts); err != nil {
		return step.Result{}, err
	}
	if s.Held != nil && plan.Resynced(s.Network.Status.LastOperation, s.Common.RunUID) {
		return step.Result{Message: "an earlier attempt of this run has replaced the data"}, nil
	}
	rs := &resyncer{Runner: restart.New(s, opts.Patience), s: s}
	if _, err := rs.Units(ctx); err != nil {
		return step.Result{}, err
	}
	c, err := planning.Census(ctx, s)
	if err != nil {
		return step.Result{}, err
	}
	o, _ := s.Order.Ordinal(s.Common.Names[0]) // Session.Choose has checked the name
	v := c.Get(o)
	unlisted := network.Entry(s.Network, o) == nil && s.Held != nil && !roster.IsFollower(o)
	if v == nil || unlisted {
		return step.Result{}, fault.New(fault.Config, "%s is not a validator of this network yet", s.Common.Names[0]).
			Hint("list the validators with: %s", remedy.Status())
	}
	r := plan.Resyncing{Source: Describe(request), KeepOld: request.KeepOld, DeleteFirst: request.DeleteFirst, Run: s.Common.RunUID}
	if rs.continues(o, c.Units.Each[o], request) {
		return planning.Accept(ctx, s, plan.MakeResync(c, *v, r))
	}
	rs.compareAppHashes(ctx, c, o, request)
	s.ReadMeshFor(ctx, c, roster.Ordinals{o})
	mayMiss, err := rs.jailBudget(ctx, c, v)
	if err != nil {
		return step.Result{}, err
	}
	if c.Signs(*v) {
		r.MayMiss = max(0, mayMiss)
	}
	r.DeleteFirst = r.DeleteFirst || !plan.DataMayWork(c, *v)
	_, err = upgrade.RefuseNear(ctx, s, c)
	if err == nil {
		r.Pause, err = plan.ResyncPauses(c, *v, plan.RefuseResync(s.Network, c, v, mayMiss), s.MayPause())
	}
	if err == nil {
		err = rs.admit(ctx, c, *v, request)
	}
	if err != nil {
		return step.Result{}, err
	}
	return planning.Accept(ctx, s, plan.MakeResync(c, *v, r))
}

// admit refuses a resync whose restart or image would fail the safety checks of package gate.
func (rs *resyncer) admit(ctx context.Context, c *census.Census, v census.Validator, request v1alpha1.ResyncRequest) error {
	t, err := rs.planTransition(ctx, c, v, request)
	if err != nil {
		return err
	}
	_, err = gate.PlanImages(ctx, rs.s, c, gate.RestartOf(v.Ordinal, t))
	return err
}

// checkRequest refuses invalid parameters before the run has any effect.
func checkRequest(s *step.Session, source Source, confirmed bool) (request v1alpha1.ResyncRequest, err error) {
	if err := adapters.RefuseUnknownApplication(s.Network.Spec.Chain, "resync"); err != nil {
		return request, err
	}
	if len(s.Common.Names) != 1 {
		return request, fault.New(fault.Config, "a resync takes exactly one validator, not %d", len(s.Common.Names)).Hint("name one validator")
	}
	request, err = source.Request()
	if err != nil {
		return request, err
	}
	warnOfCredentialsInURL(s.Log, request.Snapshot)
	if s.Held != nil && !confirmed && !request.KeepOld {
		return request, fault.New(fault.Config, "a resync deletes the chain data of %s", s.Common.Names[0]).
			Hint("confirm with --yes, or keep the data with --keep-old (in a workflow: -p yes=true or -p keepOld=true)")
	}
	return request, nil
}
