package roll

import (
	"cmp"
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/haltheight"
	"github.com/rollcall-dev/rollcall/steps/internal/planning"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// This file plans a rolling restart ("roll"). A run is started either by a user, or by the periodic reconciliation to
// continue an interrupted roll (Session.Common.Resume). A run may also be a retry, whose earlier attempt has recorded a
// plan in the ValidatorNetwork's status.

// Request has the parameters of a roll, besides the validators' names.
type Request struct {
	AtOnce       operation.RestartLimit // how many validators may restart together
	NoRollback   bool                   // a pod that fails with the new template keeps that template
	OnlyOutdated bool                   // only the nodes whose pod template or ConfigMaps have changed are restarted
}

// Plan plans the restart of validators.
func Plan(ctx context.Context, session *step.Session, opts planning.Options, request Request) (step.Result, error) {
	if err := startBlockedPods(ctx, session); err != nil {
		return step.Result{}, err
	}
	hadTransitions := len(network.NodesInTransition(session.Network)) > 0
	rollbackErr, err := planning.FinishPending(ctx, session, opts)
	if err != nil {
		return step.Result{}, err
	}
	recordedPlan, err := plan.FromStatus(session.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	recordedPlan.RollingRestart = earlierRoll(session, recordedPlan)
	isRetry := recordedPlan.RollingRestart != nil && recordedPlan.RollingRestart.RunUID == session.Common.RunUID
	continuesEarlierRoll := session.Common.Resume || isRetry
	if continuesEarlierRoll && rollbackErr != nil {
		return step.Result{}, rollbackErr
	}
	snapshot, err := takeUpToDateCensus(ctx, session, opts)
	if err != nil {
		return step.Result{}, err
	}
	snapshot, haltChange, err := haltheight.Set(ctx, session, opts.Timeouts, snapshot)
	if err != nil {
		return step.Result{}, err
	}
	rolling, err := chooseRestarts(ctx, session, snapshot, request, recordedPlan, haltChange)
	if err != nil {
		return step.Result{}, err
	}
	rolling.IsIdle = rolling.IsIdle && !hadTransitions
	rolling.AllowPause = session.MayPauseChain()
	rolling, exclusionWarnings := excludeUnfitFollowers(ctx, session, gate.New(session, opts.Timeouts), snapshot, rolling, haltChange)
	if (continuesEarlierRoll || rollbackErr != nil) && repeatsFailure(session, snapshot, rolling) {
		return step.Result{}, cmp.Or[error](rollbackErr,
			fault.New(fault.TimedOut, "a validator did not sign with the pod template, so the roll is not continued").
				WithAdvice("%s, then run: %s", remedy.FixTemplate.WithText("fix the pod template"), remedy.RollOutdated()))
	}
	if err := cmp.Or(checkEarlierAttempt(session, snapshot, recordedPlan.RollingRestart),
		checkTemplateUnchangedSinceStart(ctx, session, snapshot, rolling, recordedPlan.RollingRestart)); err != nil {
		return step.Result{}, err
	}
	transitions, err := checkRestarts(ctx, session, snapshot, rolling, haltChange)
	if err != nil {
		return step.Result{}, err
	}
	planning.ReadZones(ctx, session, snapshot, request.AtOnce)
	pace := newPacer(ctx, session, request.AtOnce)
	rollPlan, err := plan.MakeRoll(session.Network, snapshot, rolling, pace.Batcher)
	if err == nil {
		err = completePlan(ctx, pace, restart.New(session, opts.Timeouts), snapshot, rollPlan, transitions)
	}
	if err != nil {
		return step.Result{}, err
	}
	rollPlan.Warnings = append(rollPlan.Warnings, exclusionWarnings...)
	if err := requireNoOutdatedPod(session, snapshot); err != nil {
		rollPlan.Warnings = append(rollPlan.Warnings, step.ErrorAdvice(err))
	}
	rollPlan.AddDomainForecasts(snapshot.Placement())
	session.RecordRecentHeight(snapshot.Height, snapshot.TakenAt)
	return planning.PrintAndRecord(ctx, session, rollPlan)
}

// earlierRoll returns the recorded roll that this run may continue, or nil. The watcher is the Deployment that
// reconciles continuously, and it can run a repair in its own process. Such a repair gets nil, because it is planned
// from the observed state alone. The exception is a repair that was started to resume the recorded roll.
func earlierRoll(session *step.Session, recorded plan.Plan) *plan.RollingRestart {
	if session.IsRepairInWatcher() && !session.Common.Resume {
		return nil
	}
	return recorded.RollingRestart.WithCurrentOrdinals(session.Layout)
}

// repeatsFailure reports whether a roll would deploy a pod template with which a validator has already failed to sign.
// An automatic continuation must not take down more validators with that template.
func repeatsFailure(session *step.Session, snapshot *census.Census, rolling plan.RollingRestart) bool {
	return rolling.DeploysTemplate && rollout.NewPlanner(session.Network, snapshot.NodeStates).HasFailedTemplate(rolling.RemainingNodes(snapshot)...) &&
		!guardswitch.DisabledByTest("failed-revisions")
}

// takeUpToDateCensus returns a snapshot of the pods, the nodes and the chain. It first waits until the StatefulSet
// controller has observed the current specs, so that the revisions are up to date.
func takeUpToDateCensus(ctx context.Context, session *step.Session, opts planning.Options) (*census.Census, error) {
	if snapshot, err := planning.TakeCensus(ctx, session); err != nil || !snapshot.NodeStates.HasUnobservedChange() {
		return snapshot, err
	}
	if _, err := gate.New(session, opts.Timeouts).ListNodeStates(ctx); err != nil {
		return nil, err
	}
	return planning.TakeCensus(ctx, session)
}

// checkEarlierAttempt returns an error if this run is a retry that must not continue: the pod template has changed
// since the earlier attempt, or a restart of that attempt has failed. The status keeps a transition for each restarted
// validator that has not signed yet.
func checkEarlierAttempt(session *step.Session, snapshot *census.Census, earlier *plan.RollingRestart) error {
	if earlier == nil || earlier.RunUID != session.Common.RunUID {
		return nil
	}
	templateChanged := earlier.DeploysTemplate && earlier.TemplatesHash != snapshot.NodeStates.TemplatesHash(earlier.Ordinals)
	if templateChanged && !session.Common.Resume && !guardswitch.DisabledByTest("retry-keeps-template") {
		return templateChangedError()
	}
	// The earlier attempt may have been killed before it could report a failed restart.
	for _, ordinal := range earlier.Ordinals.Without(earlier.RemainingNodes(snapshot)) {
		if err := gate.CheckSettingsAccepted(snapshot.NodeStates, ordinal); err != nil {
			return err
		}
		if record := network.TransitionOf(session.Network, ordinal); record != nil && !session.Common.Resume {
			return fault.New(fault.TimedOut, "%s has not signed since its restart: %s",
				snapshot.DisplayName(ordinal), network.AdviceFromMessage(session.Network, cmp.Or(record.Stalled, restart.ErrInconclusive.Error()))).
				WithAdvice("find the cause with: %s", remedy.Doctor())
		}
	}
	return nil
}

// checkTemplateUnchangedSinceStart returns an error if this run is a retry, and the pod template was written after the
// first attempt. It is the fallback for checkEarlierAttempt when another run has overwritten the recorded plan.
func checkTemplateUnchangedSinceStart(
	ctx context.Context, session *step.Session, snapshot *census.Census, rolling plan.RollingRestart, earlier *plan.RollingRestart,
) error {
	attemptIndex := slices.IndexFunc(session.Network.Status.History, func(op v1alpha1.Operation) bool {
		return op.Run.UID == session.Common.RunUID && op.StartedAt != nil
	})
	retried := attemptIndex >= 0 && session.Network.Status.LastOperation != nil && session.Network.Status.LastOperation.Retries > 0
	hasOwnPlan := earlier != nil && earlier.RunUID == session.Common.RunUID
	needsCheck := retried && rolling.DeploysTemplate && !session.Common.Repair
	if !needsCheck || hasOwnPlan {
		return nil
	}
	checked := map[string]bool{}
	for _, ordinal := range rolling.RemainingNodes(snapshot) {
		state := snapshot.NodeStates.ByOrdinal[ordinal]
		if !state.IsOutdated || checked[state.TemplateRevision] {
			continue
		}
		checked[state.TemplateRevision] = true
		templateCreated, err := workload.RevisionCreated(ctx, session.ClientsOf(ordinal), state.TemplateRevision)
		if err != nil {
			return err
		}
		if templateCreated.After(session.Network.Status.History[attemptIndex].StartedAt.Time) {
			return templateChangedError()
		}
	}
	return nil
}

func templateChangedError() error {
	return fault.New(fault.Refused, "the pod template was changed after this run was planned, so no further validator is restarted").
		WithAdvice("to deploy the changed template, run: %s", remedy.RollOutdated())
}

// chooseRestarts decides which validators this run restarts.
func chooseRestarts(
	ctx context.Context, session *step.Session, snapshot *census.Census, request Request, recordedPlan plan.Plan, haltChange plan.HaltHeightChange,
) (rolling plan.RollingRestart, err error) {
	names, earlier := session.Common.Names, recordedPlan.RollingRestart
	reportsOnly := session.Network.Spec.Drift.Policy == v1alpha1.DriftReport && !session.Network.Spec.Drift.Rolls()
	nothingRecorded := earlier == nil && recordedPlan.Request == nil
	templateChanged := func() bool {
		return earlier != nil && earlier.DeploysTemplate && earlier.TemplatesHash != snapshot.NodeStates.TemplatesHash(earlier.Ordinals)
	}
	switch resume := session.Common.Resume; {
	case resume && len(haltChange.PodsToRestart) > 0: // the halt height in spec.upgrades needs these restarts
		rolling = plan.NewRollingRestart(session.Network, snapshot, session.DesiredValidators, podsForHaltHeightChange(ctx, session, snapshot, haltChange), nil)
	case resume && (reportsOnly || nothingRecorded):
	// Start no restart. The run only finishes the restarts that an earlier run has begun.
	case resume && templateChanged():
	// Restart nothing, because no user has requested the current template.
	case earlier != nil && (resume || earlier.RunUID == session.Common.RunUID):
		rolling = earlier.Remainder(snapshot) // an earlier attempt may have restarted some validators
		if resume {
			rolling.Resumptions++
		}
	default:
		if resume {
			names, request.NoRollback, request.OnlyOutdated = recordedPlan.Request.Names, recordedPlan.Request.NoRollback, recordedPlan.Request.OnlyOutdated
		}
		rolling, err = newRoll(ctx, session, snapshot, request, names, earlier)
	}
	rolling.RunUID = session.Common.RunUID
	return rolling, err
}

// newRoll selects the nodes of a request. unfinished is the record of an interrupted roll, and may be nil.
func newRoll(
	ctx context.Context, session *step.Session, snapshot *census.Census, request Request, names []string, unfinished *plan.RollingRestart,
) (rolling plan.RollingRestart, _ error) {
	var named roster.Ordinals
	for _, name := range names {
		o, _ := session.Layout.Ordinal(name) // Session.SelectValidators has checked the name
		named = named.Union(roster.Ordinals{o})
	}
	if request.OnlyOutdated {
		stale, err := session.RestartChecker(snapshot.NodeStates).NodesWithStaleSettings(ctx)
		if err != nil {
			return rolling, err
		}
		rolling = plan.NewOutdatedRestart(session.Network, snapshot, session.DesiredValidators, named, stale)
		rolling.IsIdle = len(rolling.Ordinals) == 0
	} else {
		rolling = plan.NewRollingRestart(session.Network, snapshot, session.DesiredValidators, named, unfinished)
	}
	rolling.NoRollback = request.NoRollback
	return rolling, nil
}
