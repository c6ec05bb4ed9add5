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
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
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

// Finisher continues a batch of transitions of one kind, which an earlier run has left. The rollouts of workloads are
// paused. A transition that the Finisher leaves pending may block the run.
type Finisher func(ctx context.Context, session *step.Session, runner *restart.Runner, batch roster.Ordinals, workloads *workload.Units) error

// Finishers has the Finisher of each kind of transition.
type Finishers map[v1alpha1.TransitionKind]Finisher

// Finish completes or reverts the transitions that earlier runs have left. It skips the transitions that this run's
// own steps continue. It returns an error if a remaining transition blocks this run. If Finish had to roll a restart
// back, revertErr is the error of that restart.
func (f Finishers) Finish(ctx context.Context, session *step.Session, timeouts readiness.Patience) (revertErr, err error) {
	rule := ruleOf(session.Common.Operation)
	pending := slices.DeleteFunc(network.InTransition(session.Network), func(ordinal int) bool {
		return rule.takesOver(situationOf(session, nil, ordinal))
	})
	if len(pending) == 0 || control.Disabled("finish-transitions") {
		return nil, nil
	}
	runner := restart.New(session, timeouts)
	runner.Inherited = true
	defer session.Focus(nil)()
	snapshot, err := runner.Census(ctx, pending...)
	if err != nil && !fault.Is(err, fault.Transient) {
		return nil, err
	}
	failures := map[int]error{}
	due := slices.DeleteFunc(slices.Clone(pending), func(ordinal int) bool {
		return rule.postpones(snapshot, ordinal, runner.Pending(ordinal))
	})
	for _, batch := range batches(session.Network, readable(snapshot, due, failures)) {
		switch err := f.finishBatch(ctx, session, runner, snapshot, batch); {
		case err == nil:
		case ctx.Err() != nil || fault.Is(err, fault.LockLost):
			return nil, err
		case rule.retriesFirst && fault.Is(err, fault.Transient) && producesBlocks(snapshot):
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
		if current := runner.Pending(ordinal); current != nil && rule.blocks(situationOf(session, snapshot, ordinal)) {
			return revertErr, obstacle(session, ordinal, current, failures[ordinal])
		}
	}
	return revertErr, nil
}

// CheckNoneStalled replaces Finish in a dry run. It returns an error for a blocking transition that no run could
// finish without a user.
func RefuseStalled(ctx context.Context, session *step.Session) error {
	rule := ruleOf(session.Common.Operation)
	stalled := slices.DeleteFunc(network.InTransition(session.Network), func(ordinal int) bool {
		return network.Transition(session.Network, ordinal).Stalled == "" || rule.takesOver(situationOf(session, nil, ordinal))
	})
	if len(stalled) == 0 {
		return nil
	}
	snapshot, err := gate.New(session, readiness.Patience{}).Census(ctx, stalled...)
	if err != nil && !fault.Is(err, fault.Transient) {
		return err
	}
	for _, ordinal := range stalled {
		current := network.Transition(session.Network, ordinal)
		staysStalled := snapshot == nil || !plan.Unblocked(snapshot, ordinal, current)
		if staysStalled && rule.blocks(situationOf(session, snapshot, ordinal)) {
			return obstacle(session, ordinal, current, nil)
		}
	}
	return nil
}

// withReachableCluster returns the validators whose Kubernetes cluster responds. For each other validator, it adds the
// cluster's error to failures.
func readable(snapshot *census.Census, pending roster.Ordinals, failures map[int]error) roster.Ordinals {
	if snapshot == nil {
		return pending
	}
	for _, ordinal := range snapshot.Units.Unknown() {
		failures[ordinal] = snapshot.Units.Each[ordinal].Unknown
	}
	return pending.Without(snapshot.Units.Unknown())
}

// wasReverted reports whether a batch was rolled back to its previous revision or settings, and has no transition
// left.
func wasReverted(runner *restart.Runner, batch roster.Ordinals, err error) bool {
	reverted := errors.Is(err, restart.ErrRolledBack) || errors.Is(err, gate.ErrPreviousSettings)
	return reverted && !slices.ContainsFunc(batch, func(ordinal int) bool { return runner.Pending(ordinal) != nil })
}

// FinishAfterHalt waits for a block, and then finishes the restarts that stayed pending because the chain was halted.
// Call it after a scale-up has restored the pods that the chain needs. The restarts are then urgent, because their
// validators miss blocks as soon as the chain resumes.
func (f Finishers) FinishOnceRunning(ctx context.Context, session *step.Session, timeouts readiness.Patience) error {
	hasOpenRestart := func(ordinal int) bool {
		current := network.Transition(session.Network, ordinal)
		return current != nil && current.Stalled == "" && transition.Of(current).RestartsOnly()
	}
	if !slices.ContainsFunc(session.WantedNodes(), hasOpenRestart) || control.Disabled("finish-after-halt") {
		return nil
	}
	limit := step.Limit{Blocks: 1, Floor: timeouts.ReadyTimeout}
	err := session.WaitBlocks(ctx, "the chain to resume", limit, timeouts.ReadyPoll, func(_ context.Context, progress *step.Pulse) (step.Outcome, error) {
		return step.DoneIf(progress.Blocks() > 0 || progress.Idle(), "a block"), nil
	})
	if err == nil {
		_, err = f.Finish(ctx, session, timeouts)
	}
	return err
}

// batchesByUrgency groups the transitions, most urgent first. Restarts of the same urgency form one batch, because
// their validators would all be jailed for downtime at about the same time. Every other transition is finished alone.
func batches(vnet *v1alpha1.ValidatorNetwork, pending roster.Ordinals) (grouped []roster.Ordinals) {
	byUrgency := map[int]roster.Ordinals{}
	for _, ordinal := range pending {
		current := network.Transition(vnet, ordinal)
		if urgency := transition.Of(current).Urgency; current.Stalled == "" && urgency > 0 {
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
	defer session.Focus(batch)()
	first := batch[0]
	if current := runner.Pending(first); current.Stalled != "" {
		if snapshot == nil || !plan.Unblocked(snapshot, first, current) {
			return nil
		}
		if plan.Obsolete(snapshot, first, current) {
			return runner.Drop(ctx, first)
		}
		if err := runner.Edit(ctx, batch, reopen); err != nil {
			return err
		}
	}
	workloads, err := runner.Pause(ctx)
	if err != nil {
		return err
	}
	current := runner.Pending(first)
	session.Log.Info("finishing the "+transition.Of(current).Noun+" of "+runner.Names(batch), "since", current.Height)
	if len(batch) == 1 && wasRemoved(session, snapshot, first, workloads.Each[first], current) {
		return runner.Drop(ctx, first)
	}
	finish, known := f[current.Kind]
	if !known { // a later release of Rollcall has recorded this kind
		finish = f[v1alpha1.TransitionRestart]
	}
	return finish(ctx, session, runner, batch, workloads)
}

// clearStall clears the stall of a transition whose validator works again, so that it can be verified.
func reopen(current *v1alpha1.Transition) {
	current.Stalled, current.JailHeight = "", 0
	if current.Before != nil { // a user may have replaced the data, which must not count as a loss in the restart
		current.Before.DataHeight = 0
	}
	// A stalled rollback or resync continues as a plain restart. A user has since chosen the revision, and the resync
	// request was withdrawn.
	if kind := transition.Of(current); kind.Returns || kind.ReplacesData {
		transition.Become(current, v1alpha1.TransitionRestart)
	}
	current.NoRollback = current.NoRollback || transition.Of(current).ChangesKey
}

// wasRemoved reports whether the validator of a transition has left the network.
func wasRemoved(session *step.Session, snapshot *census.Census, ordinal int, nodeWorkload workload.Unit, current *v1alpha1.Transition) bool {
	hasNoPod := !nodeWorkload.Asked && nodeWorkload.Pod == nil
	// A resync stops the pod on purpose while a Job replaces the data.
	stoppedForJob := current.Resync != nil && current.Resync.Home != "" && (session.WantedNodes().Has(ordinal) || roster.IsFollower(ordinal))
	return hasNoPod && !stoppedForJob && snapshot != nil && plan.Unblocked(snapshot, ordinal, current)
}

// blockedError is the error for a transition that blocks this run.
func obstacle(session *step.Session, ordinal int, current *v1alpha1.Transition, failure error) error {
	code := fault.Refused
	if session.Common.Resume {
		code = fault.TimedOut
	}
	description := transition.Of(current).Noun + " of " + session.Order.Title(ordinal)
	switch {
	case fault.Is(failure, fault.Transient):
		return fault.New(fault.Transient, "the %s is unfinished", description).Wrap(failure)
	case current.Stalled != "":
		return fault.New(code, "the %s is unfinished: %s", description, network.Advice(session.Network, current.Stalled))
	case failure != nil:
		return fault.New(code, "the %s is unfinished", description).Wrap(failure)
	}
	return fault.New(code, "the %s is unfinished", description).Hint("run: %s", plan.FinishCommand(current.Kind, session.Order.Name(ordinal)))
}
