package plan

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/transition"
)

// planRoll plans the restart of validators.
func planRoll(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	reverted, err := finishPending(ctx, s, cfg)
	if err != nil {
		return step.Result{}, err
	}
	before, err := plan.Recorded(s.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	continued := s.Common.Resume || before.Rolling != nil && before.Rolling.Run == s.Common.RunUID
	if continued && reverted != nil {
		return step.Result{}, reverted
	}
	if _, err := transition.NewGate(s, cfg.Patience).Units(ctx); err != nil {
		return step.Result{}, err
	}
	c, err := look(ctx, s)
	if err != nil {
		return step.Result{}, err
	}
	c, halt, err := setHaltHeight(ctx, s, cfg, c)
	if err != nil {
		return step.Result{}, err
	}
	r := rolling(s, c, cfg, before)
	if s.Common.Resume && len(halt.Pods) > 0 { // spec.upgrades is the request for this roll
		r = plan.StartRoll(c, s.Wanted, halt.Pods, nil)
		r.Run = s.Common.RunUID
	}
	left := r.Left(c)
	if r.Fresh && (continued || reverted != nil) && plan.FailedBefore(s.Network, c.Units, left) && !control.Disabled("failed-revisions") {
		return step.Result{}, cmp.Or[error](reverted, fault.New(fault.TimedOut, "a validator did not sign with the pod template, so the roll is not continued").
			Hint("fix the pod template, then run: kubectl rollcall roll"))
	}
	if b := before.Rolling; continued && !s.Common.Resume && b.Fresh && b.Template != c.Units.Templates(b.Ordinals) && !control.Disabled("retry-keeps-template") {
		return step.Result{}, fault.New(fault.Refused, "the pod template was changed after this run was planned, so no further validator is restarted").
			Hint("to deploy the changed template, run: kubectl rollcall roll")
	}
	// An earlier pod of this run may have been killed before it could report this.
	if b := before.Rolling; b != nil && b.Run == s.Common.RunUID {
		for _, o := range b.Ordinals.Without(b.Left(c)) {
			if err := transition.RejectedSettings(c.Units, o); err != nil {
				return step.Result{}, err
			}
		}
	}
	if len(left) > 0 {
		planned, err := refuseNearUpgrade(ctx, s, c)
		if fault.Is(err, fault.Refused) && len(halt.Pods) > 0 && planned.Height == halt.Height {
			err = nil // that upgrade needs this roll first
		}
		for _, o := range left {
			if v := c.Get(o); err == nil && v != nil {
				_, err = transition.PlanRestart(ctx, s, c, *v, r.Fresh, planned)
			}
		}
		if err != nil {
			return step.Result{}, err
		}
	}
	readZones(ctx, s, c, cfg.AtOnce)
	p, err := plan.MakeRoll(s.Network, c, r, cfg.AtOnce)
	if err != nil {
		return step.Result{}, err
	}
	p.Predict(c.Placement())
	return accept(ctx, s, p)
}

// rolling decides which validators this run restarts.
func rolling(s *step.Session, c *census.Census, cfg Config, before plan.Plan) (r plan.Rolling) {
	names, b := s.Common.Names, before.Rolling
	switch resume := s.Common.Resume; {
	case resume && (s.Network.Spec.Drift.Policy == v1alpha1.DriftReport || b == nil && before.Asked == nil):
		// Only transitions were left.
	case resume && b != nil && b.Fresh && b.Template != c.Units.Templates(b.Ordinals):
		// No user has asked for the template that is there now.
	case b != nil && (resume || b.Run == s.Common.RunUID):
		r = b.Rest(c) // another pod of this run may have restarted some already
	default:
		if resume {
			names, cfg.NoRollback = before.Asked.Names, before.Asked.NoRollback
		}
		var named roster.Ordinals
		for _, name := range names {
			o, _ := s.Order.Ordinal(name) // it is there: see Session.Choose
			named = named.And(roster.Ordinals{o})
		}
		r = plan.StartRoll(c, s.Wanted, named, b)
		r.NoRollback = cfg.NoRollback
	}
	r.Run = s.Common.RunUID
	return r
}
