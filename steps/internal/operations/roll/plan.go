package roll

import (
	"cmp"
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
	"github.com/rollcall-dev/rollcall/steps/internal/planning"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// Request has the parameters of a roll, besides the validators' names.
type Request struct {
	AtOnce     operation.AtOnce
	NoRollback bool
}

// Plan plans the restart of validators.
func Plan(ctx context.Context, s *step.Session, opts planning.Options, request Request) (step.Result, error) {
	if err := startHeldBack(ctx, s); err != nil {
		return step.Result{}, err
	}
	reverted, err := planning.FinishPending(ctx, s, opts)
	if err != nil {
		return step.Result{}, err
	}
	before, err := plan.Recorded(s.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	before.Rolling = earlierRoll(s, before)
	continued := s.Common.Resume || before.Rolling != nil && before.Rolling.Run == s.Common.RunUID
	if continued && reverted != nil {
		return step.Result{}, reverted
	}
	c, err := observedCensus(ctx, s, opts)
	if err != nil {
		return step.Result{}, err
	}
	c, halt, err := upgrade.SetHaltHeight(ctx, s, opts.Patience, c)
	if err != nil {
		return step.Result{}, err
	}
	r := rolling(s, c, request, before)
	if s.Common.Resume && len(halt.Pods) > 0 { // spec.upgrades is the request for this roll
		r = plan.StartRoll(s.Network, c, s.Wanted, haltHeightPods(ctx, s, c, halt), nil)
		r.Run = s.Common.RunUID
	}
	r.AllowPause = s.MayPause()
	r, leftOut := withoutUnfitFollowers(ctx, s, gate.New(s, opts.Patience), c, r, halt)
	if (continued || reverted != nil) && repeatsFailure(s, c, r) {
		return step.Result{}, cmp.Or[error](reverted, fault.New(fault.TimedOut, "a validator did not sign with the pod template, so the roll is not continued").
			Hint("%s, then run: %s", remedy.FixTemplate.As("fix the pod template"), remedy.Roll()))
	}
	if err := cmp.Or(refuseRetry(s, c, before.Rolling), refuseLaterTemplate(ctx, s, c, r, before.Rolling)); err != nil {
		return step.Result{}, err
	}
	transitions, err := admitRestarts(ctx, s, c, r, halt)
	if err != nil {
		return step.Result{}, err
	}
	planning.ReadZones(ctx, s, c, request.AtOnce)
	pace := newPace(ctx, s, request.AtOnce)
	p, err := plan.MakeRoll(s.Network, c, r, pace.Pace)
	if err == nil {
		err = preview(ctx, pace, restart.New(s, opts.Patience), c, p, transitions)
	}
	if err != nil {
		return step.Result{}, err
	}
	p.Warnings = append(p.Warnings, leftOut...)
	if err := refuseStraggler(s, c); err != nil {
		p.Warnings = append(p.Warnings, step.Advice(err))
	}
	p.Predict(c.Placement())
	s.NoteHeight(c.Height, c.Taken)
	return planning.Accept(ctx, s, p)
}

// earlierRoll returns the recorded roll that a run may continue. The watcher plans each new roll from the facts.
func earlierRoll(s *step.Session, recorded plan.Plan) *plan.Rolling {
	if s.InWatcher() && !s.Common.Resume {
		return nil
	}
	return recorded.Rolling.In(s.Order)
}

// repeatsFailure reports whether a roll would deploy a template with which a validator has failed.
func repeatsFailure(s *step.Session, c *census.Census, r plan.Rolling) bool {
	return r.Fresh && rollout.Of(s.Network, c.Units).FailedBefore(r.Left(c)...) && !control.Disabled("failed-revisions")
}

// observedCensus returns a census in which the revisions are those of the StatefulSets' current specs.
func observedCensus(ctx context.Context, s *step.Session, opts planning.Options) (*census.Census, error) {
	if c, err := planning.Census(ctx, s); err != nil || !c.Units.Unobserved() {
		return c, err
	}
	if _, err := gate.New(s, opts.Patience).Units(ctx); err != nil {
		return nil, err
	}
	return planning.Census(ctx, s)
}

// refuseRetry checks the plan that an earlier pod of this run has recorded, if there is one.
func refuseRetry(s *step.Session, c *census.Census, earlier *plan.Rolling) error {
	if earlier == nil || earlier.Run != s.Common.RunUID {
		return nil
	}
	templateChanged := earlier.Fresh && earlier.Template != c.Units.Templates(earlier.Ordinals)
	if templateChanged && !s.Common.Resume && !control.Disabled("retry-keeps-template") {
		return changedSincePlan()
	}
	// That pod may have been killed before it could report this.
	for _, o := range earlier.Ordinals.Without(earlier.Left(c)) {
		if err := gate.RejectedSettings(c.Units, o); err != nil {
			return err
		}
		if t := network.Transition(s.Network, o); t != nil && !s.Common.Resume {
			return fault.New(fault.TimedOut, "%s has not signed since its restart: %s",
				c.Title(o), network.Advice(s.Network, cmp.Or(t.Stalled, restart.ErrInconclusive.Error()))).
				Hint("find the cause with: %s", remedy.Doctor())
		}
	}
	return nil
}

// refuseLaterTemplate checks the template of a retried run whose plan another run has replaced meanwhile.
func refuseLaterTemplate(ctx context.Context, s *step.Session, c *census.Census, r plan.Rolling, earlier *plan.Rolling) error {
	attempt := slices.IndexFunc(s.Network.Status.History, func(op v1alpha1.Operation) bool {
		return op.Run.UID == s.Common.RunUID && op.StartedAt != nil
	})
	retried := attempt >= 0 && s.Network.Status.LastOperation != nil && s.Network.Status.LastOperation.Retries > 0
	if !retried || !r.Fresh || s.Common.Repair || earlier != nil && earlier.Run == s.Common.RunUID {
		return nil
	}
	checked := map[string]bool{}
	for _, o := range r.Left(c) {
		unit := c.Units.Each[o]
		if !unit.Old || checked[unit.Template] {
			continue
		}
		checked[unit.Template] = true
		written, err := workload.RevisionCreated(ctx, s.ClientsOf(o), unit.Template)
		if err != nil {
			return err
		}
		if written.After(s.Network.Status.History[attempt].StartedAt.Time) {
			return changedSincePlan()
		}
	}
	return nil
}

func changedSincePlan() error {
	return fault.New(fault.Refused, "the pod template was changed after this run was planned, so no further validator is restarted").
		Hint("to deploy the changed template, run: %s", remedy.Roll())
}

// rolling decides which validators this run restarts.
func rolling(s *step.Session, c *census.Census, request Request, before plan.Plan) (r plan.Rolling) {
	names, b := s.Common.Names, before.Rolling
	reportsOnly := s.Network.Spec.Drift.Policy == v1alpha1.DriftReport && !s.Network.Spec.Drift.Rolls()
	switch resume := s.Common.Resume; {
	case resume && (reportsOnly || b == nil && before.Asked == nil):
		// Only transitions were left.
	case resume && b != nil && b.Fresh && b.Template != c.Units.Templates(b.Ordinals):
		// No user has asked for the template that is there now.
	case b != nil && (resume || b.Run == s.Common.RunUID):
		r = b.Rest(c) // another pod of this run may have restarted some already
		if resume {
			r.Resumptions++
		}
	default:
		if resume {
			names, request.NoRollback = before.Asked.Names, before.Asked.NoRollback
		}
		var named roster.Ordinals
		for _, name := range names {
			o, _ := s.Order.Ordinal(name) // Session.Choose has checked the name
			named = named.And(roster.Ordinals{o})
		}
		r = plan.StartRoll(s.Network, c, s.Wanted, named, b)
		r.NoRollback = request.NoRollback
	}
	r.Run = s.Common.RunUID
	return r
}
