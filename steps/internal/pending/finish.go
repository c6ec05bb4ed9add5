// Package pending finishes the transitions that earlier runs have left, and decides which of the remaining transitions
// block an operation.
//
// A run is one execution of an operation. A transition is an unfinished change to one chain node, such as a restart, a
// key rotation or a resync. It is recorded in the ValidatorNetwork's status. A stalled transition needs manual
// intervention. A snapshot (census.Census) is the observed state of the pods and the chain at one moment.
package pending

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// Finishers returns the operation's actions for each kind of transition that needs more than the defaults of restart.Handlers.
type Finishers map[v1alpha1.TransitionKind]func(*step.Session, *restart.Runner) restart.Handlers

// Finish completes or reverts the transitions that earlier runs have left. It skips the transitions that this run's
// own steps continue. It returns an error if a remaining transition blocks this run. If Finish had to roll a restart
// back, revertErr says why that restart failed.
func (f Finishers) Finish(ctx context.Context, session *step.Session, timeouts readiness.Timeouts) (revertErr, err error) {
	rule := ruleOf(session.Common.Operation)
	pending := slices.DeleteFunc(network.NodesInTransition(session.Network), func(ordinal int) bool {
		return rule.leavesToOperation(situationOf(session, nil, ordinal))
	})
	if len(pending) == 0 || guardswitch.DisabledByTest("finish-transitions") {
		return nil, nil
	}
	runner := restart.New(session, timeouts)
	runner.ResumesEarlierRun = true
	defer session.RequireOnlyClustersOf(nil)()
	snapshot, err := runner.TakeCensus(ctx, pending...)
	if err != nil && !fault.HasCode(err, fault.Transient) {
		return nil, err
	}
	failures := map[int]error{}
	due := slices.DeleteFunc(slices.Clone(pending), func(ordinal int) bool {
		return rule.leavesToOperation(situationOf(session, snapshot, ordinal)) || rule.postpones(snapshot, ordinal, runner.PendingTransition(ordinal))
	})
	for _, batch := range batchesByUrgency(session.Network, withReachableCluster(snapshot, due, failures)) {
		switch err := f.finishBatch(ctx, session, runner, snapshot, batch); {
		case err == nil:
		case ctx.Err() != nil || fault.HasCode(err, fault.LockLost):
			return nil, err
		case rule.failsOnTransientError && fault.HasCode(err, fault.Transient) && producesBlocks(snapshot):
			return nil, err
		case wasReverted(runner, batch, err):
			revertErr = err
		default:
			for _, ordinal := range batch {
				failures[ordinal] = err
			}
		}
	}
	for _, ordinal := range pending {
		current := runner.PendingTransition(ordinal)
		if current == nil {
			continue
		}
		if s := situationOf(session, snapshot, ordinal); !rule.takesOver(s) && rule.blocks(s) {
			return revertErr, blockedError(session, ordinal, current, failures[ordinal])
		}
	}
	return revertErr, nil
}

// CheckNoneStalled replaces Finish in a dry run. It returns an error for a blocking transition that no run could
// finish without a user.
func CheckNoneStalled(ctx context.Context, session *step.Session) error {
	rule := ruleOf(session.Common.Operation)
	stalled := slices.DeleteFunc(network.NodesInTransition(session.Network), func(ordinal int) bool {
		return network.TransitionOf(session.Network, ordinal).Stalled == "" || rule.takesOver(situationOf(session, nil, ordinal))
	})
	if len(stalled) == 0 {
		return nil
	}
	snapshot, err := gate.New(session, readiness.Timeouts{}).TakeCensus(ctx, stalled...)
	if err != nil && !fault.HasCode(err, fault.Transient) {
		return err
	}
	for _, ordinal := range stalled {
		current := network.TransitionOf(session.Network, ordinal)
		staysStalled := snapshot == nil || !plan.CanResumeTransition(snapshot, ordinal, current)
		if staysStalled && rule.blocks(situationOf(session, snapshot, ordinal)) {
			return blockedError(session, ordinal, current, nil)
		}
	}
	return nil
}

// withReachableCluster returns the validators whose Kubernetes cluster responds. For each other validator, it adds the
// cluster's error to failures.
func withReachableCluster(snapshot *census.Census, pending roster.Ordinals, failures map[int]error) roster.Ordinals {
	if snapshot == nil {
		return pending
	}
	for _, ordinal := range snapshot.NodeStates.UnreadableNodes() {
		failures[ordinal] = snapshot.NodeStates.ByOrdinal[ordinal].ClusterErr
	}
	return pending.Without(snapshot.NodeStates.UnreadableNodes())
}

// wasReverted reports whether a batch was rolled back to its previous revision or settings, and has no transition
// left.
func wasReverted(runner *restart.Runner, batch roster.Ordinals, err error) bool {
	reverted := errors.Is(err, restart.ErrRolledBack) || errors.Is(err, gate.ErrPreviousSettings)
	return reverted && !slices.ContainsFunc(batch, func(ordinal int) bool { return runner.PendingTransition(ordinal) != nil })
}

// FinishAfterHalt waits for a block, and then finishes the restarts that stayed pending because the chain was halted.
// Call it after a scale-up has restored the pods that the chain needs. The restarts are then urgent, because their
// validators miss blocks as soon as the chain resumes.
func (f Finishers) FinishAfterHalt(ctx context.Context, session *step.Session, timeouts readiness.Timeouts) error {
	hasOpenRestart := func(ordinal int) bool {
		current := network.TransitionOf(session.Network, ordinal)
		return current != nil && current.Stalled == "" && transition.TraitsOf(current).IsRestartOrRollback()
	}
	if !slices.ContainsFunc(session.DesiredNodes(), hasOpenRestart) || guardswitch.DisabledByTest("finish-after-halt") {
		return nil
	}
	limit := step.WaitLimit{Blocks: 1, MinDuration: timeouts.ReadyTimeout}
	err := session.WaitOnBlocks(ctx, "the chain to resume", limit, timeouts.ReadyPoll,
		func(_ context.Context, progress *step.BlockMonitor) (step.PollResult, error) {
			return step.DoneIf(progress.BlockCount() > 0 || progress.IsIdle(), "a block"), nil
		})
	if err == nil {
		_, err = f.Finish(ctx, session, timeouts)
	}
	return err
}

// batchesByUrgency groups the transitions, most urgent first. Restarts of the same urgency form one batch. Their
// validators all miss blocks meanwhile, so if they were finished one after another, the last could be jailed for
// downtime before its turn. Every other transition is finished alone.
func batchesByUrgency(vnet *v1alpha1.ValidatorNetwork, pending roster.Ordinals) (grouped []roster.Ordinals) {
	byUrgency := map[int]roster.Ordinals{}
	for _, ordinal := range pending {
		current := network.TransitionOf(vnet, ordinal)
		if urgency := transition.TraitsOf(current).Urgency; current.Stalled == "" && urgency > 0 {
			byUrgency[urgency] = append(byUrgency[urgency], ordinal)
		} else {
			grouped = append(grouped, roster.Ordinals{ordinal})
		}
	}
	for _, urgency := range slices.Sorted(maps.Keys(byUrgency)) {
		grouped = slices.Insert(grouped, 0, byUrgency[urgency])
	}
	return grouped
}

// finishBatch continues transitions of one kind. snapshot is nil if no chain node responded.
func (f Finishers) finishBatch(
	ctx context.Context, session *step.Session, runner *restart.Runner, snapshot *census.Census, batch roster.Ordinals,
) error {
	defer session.RequireOnlyClustersOf(batch)()
	first := batch[0]
	if current := runner.PendingTransition(first); current.Stalled != "" {
		if snapshot == nil || !plan.CanResumeTransition(snapshot, first, current) {
			return nil
		}
		if plan.IsTransitionObsolete(snapshot, first, current) {
			return runner.DropTransition(ctx, first)
		}
		if err := runner.EditTransitions(ctx, batch, clearStall); err != nil {
			return err
		}
	}
	workloads, err := runner.PauseRollouts(ctx)
	if err != nil {
		return err
	}
	current := runner.PendingTransition(first)
	session.Log.Info("finishing the "+transition.TraitsOf(current).Noun+" of "+runner.JoinNames(batch), "since", current.Height)
	if len(batch) == 1 && wasRemoved(session, snapshot, first, workloads.ByOrdinal[first], current) {
		return runner.DropTransition(ctx, first)
	}
	var handlers restart.Handlers
	if handlersOf, found := f[current.Kind]; found {
		handlers = handlersOf(session, runner)
	}
	// If an action reports a stall, write it to the status now. The run continues, and decides from the status
	// whether the transition blocks it.
	return session.StoreStalls(ctx, runner.Resume(ctx, batch, workloads, handlers))
}

// clearStall clears the stall of a transition whose validator works again, so that it can be verified.
func clearStall(current *v1alpha1.Transition) {
	current.Stalled, current.JailHeight = "", 0
	// DataHeight is the node's height before the restart, and a lower height afterwards normally means that the restart
	// has lost data. But a user may have replaced the chain data during the stall, so drop that comparison.
	if current.Before != nil {
		current.Before.DataHeight = 0
	}
	// A stalled rollback or resync continues as a plain restart. There is nothing left to roll back, because a user has
	// since chosen the pod's revision. There is no data left to replace either, because the resync request was
	// withdrawn.
	if kind := transition.TraitsOf(current); kind.IsRollback || kind.ReplacesData {
		transition.ChangeKind(current, v1alpha1.TransitionRestart)
	}
	current.NoRollback = current.NoRollback || transition.TraitsOf(current).ChangesKey
}

// wasRemoved reports whether the validator of a transition has left the network.
func wasRemoved(session *step.Session, snapshot *census.Census, ordinal int, nodeWorkload workload.NodeState, current *v1alpha1.Transition) bool {
	hasNoPod := !nodeWorkload.ExpectsPod && nodeWorkload.Pod == nil
	// A resync stops the pod on purpose while a Job replaces the data.
	stoppedForJob := current.Resync != nil && current.Resync.Home != "" && (session.DesiredNodes().Has(ordinal) || roster.IsFollower(ordinal))
	return hasNoPod && !stoppedForJob && snapshot != nil && plan.CanResumeTransition(snapshot, ordinal, current)
}

// blockedError is the error for a transition that blocks this run.
func blockedError(session *step.Session, ordinal int, current *v1alpha1.Transition, failure error) error {
	code := fault.Refused
	if session.Common.Resume {
		code = fault.TimedOut
	}
	description := transition.TraitsOf(current).Noun + " of " + session.Layout.DisplayName(ordinal)
	switch {
	case fault.HasCode(failure, fault.Transient):
		return fault.New(fault.Transient, "the %s is unfinished", description).Wrap(failure)
	case current.Stalled != "":
		return fault.New(code, "the %s is unfinished: %s", description, network.AdviceFromMessage(session.Network, current.Stalled))
	case failure != nil:
		return fault.New(code, "the %s is unfinished", description).Wrap(failure)
	}
	return fault.New(code, "the %s is unfinished", description).WithAdvice("run: %s", plan.FinishCommand(current.Kind, session.Layout.Name(ordinal)))
}
