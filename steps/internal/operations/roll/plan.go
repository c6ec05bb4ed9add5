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
	isRetry := before.Rolling != nil && before.Rolling.Run == s.Common.RunUID
	continued := s.Common.Resume || isRetry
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
	r := chooseRestarts(s, c, request, before)
	if s.Common.Resume && len(halt.Pods) > 0 { // spec.upgrades is the request for this roll
		r = plan.StartRoll(s.Network, c, s.Wanted, haltHeightPods(ctx, s, c, halt), nil)
		r.Run = s.Common.RunUID
	}
	r.AllowPause = s.MayPause()
	r, leftOut := withoutUnfitFollowers(ctx, s, gate.New(s, opts.Patience), c, r, halt)
	if (continued || reverted != nil) && repeatsFailure(s, c, r) {
		return step.Result{}, cmp.Or[error](reverted,
			fault.New(fault.TimedOut, "a validator did not sign with the pod template, so the roll is not continued").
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
	if err := refuseOutdatedPod(s, c); err != nil {
		p.Warnings = append(p.Warnings, step.Advice(err))
	}
	p.Predict(c.Placement())
	s.NoteHeight(c.Height, c.Taken)
	return planning.Accept(ctx, s, p)
}

// earlierRoll returns the recorded roll that a run may continue. The watcher (the Deployment that runs reconcile)
// plans each new roll from the observed state, so it gets nil unless it resumes a roll.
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

// observedCensus returns a snapshot of the pods, the nodes and the chain. It first waits until the StatefulSet
// controller has observed the current specs, so that the revisions are up to date.
func observedCensus(ctx context.Context, s *step.Session, opts planning.Options) (*census.Census, error) {
	if c, err := planning.Census(ctx, s); err != nil || !c.Units.Unobserved() {
		return c, err
	}
	if _, err := gate.New(s, opts.Patience).Units(ctx); err != nil {
		return nil, err
	}
	return planning.Census(ctx, s)
}

// refuseRetry checks the plan that an earlier attempt of this run has recorded, if there is one.
func refuseRetry(s *step.Session, c *census.Census, earlier *plan.Rolling) error {
	if earlier == nil || earlier.Run != s.Common.RunUID {
		return nil
	}
	templateChanged := earlier.Fresh && earlier.Template != c.Units.Templates(earlier.Ordinals)
	if templateChanged && !s.Common.Resume && !control.Disabled("retry-keeps-template") {
		return changedSincePlan()
	}
	// The earlier attempt may have been killed before it could report a failed restart.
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

// refuseLaterTemplate refuses a retried run if the pod template was written after its first attempt. It applies when
// another run has overwritten the recorded plan, so that refuseRetry cannot compare the templates.
func refuseLaterTemplate(ctx context.Context, s *step.Session, c *census.Census, r plan.Rolling, earlier *plan.Rolling) error {
	attempt := slices.IndexFunc(s.Network.Status.History, func(op v1alpha1.Operation) bool {
		return op.Run.UID == s.Common.RunUID && op.StartedAt != nil
	})
	retried := attempt >= 0 && s.Network.Status.LastOperation != nil && s.Network.Status.LastOperation.Retries > 0
	hasOwnPlan := earlier != nil && earlier.Run == s.Common.RunUID
	needsCheck := retried && r.Fresh && !s.Common.Repair
	if !needsCheck || hasOwnPlan {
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

// chooseRestarts decides which validators this run restarts.
func chooseRestarts(s *step.Session, c *census.Census, request Request, before plan.Plan) (r plan.Rolling) {
	names, earlier := s.Common.Names, before.Rolling
	reportsOnly := s.Network.Spec.Drift.Policy == v1alpha1.DriftReport && !s.Network.Spec.Drift.Rolls()
	nothingRecorded := earlier == nil && before.Asked == nil
	templateChanged := func() bool {
		return earlier != nil && earlier.Fresh && earlier.Template != c.Units.Templates(earlier.Ordinals)
	}
	switch resume := s.Common.Resume; {
	case resume && (reportsOnly || nothingRecorded):
	// The run only finishes the restarts that are already recorded.
	case resume && templateChanged():
	// No user has requested the current template.
	case earlier != nil && (resume || earlier.Run == s.Common.RunUID):
		r = earlier.Rest(c) // an earlier attempt may have restarted some validators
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
		r = plan.StartRoll(s.Network, c, s.Wanted, named, earlier)
		r.NoRollback = request.NoRollback
	}
	r.Run = s.Common.RunUID
	return r
}
