package upgrade

import (
	"context"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// This file handles work that is still unfinished when the chain reaches an upgrade's height: restarts, earlier
// upgrades, and handovers (moves of a validator's key to another signer). The ValidatorNetwork's status records each of
// them as a transition. The affected nodes are down and below the height. They must reach the height with the previous
// binary before the upgrade can replace their pods.

// Handovers continues the key handovers that are unfinished at an upgrade's height.
type Handovers interface {
	// AwaitsRelease reports whether a handover has taken the key from a validator's node, and has not let the new
	// signer start yet. The node cannot sync in that state.
	AwaitsRelease(ordinal int, state workload.NodeState) bool
	// ResumeRelease continues such a handover until the new signer may start.
	ResumeRelease(ctx context.Context, ordinal int) error
}

// replacementPodTimeout is how long an upgrade waits for a deleted pod to be recreated with the revision that it needs
// to reach the height.
const replacementPodTimeout = time.Minute

// rollBackFailedRestarts rolls back the restarts whose new pods cannot start, and waits until the replacement pods
// exist. It must run before the upgrade changes a StatefulSet, because no pod can get the previous revision afterwards.
// A failed rollback is normally only logged (see ignoreUnlessFatal), because the chain needs the upgrade regardless.
func rollBackFailedRestarts(ctx context.Context, session *step.Session, runner *restart.Runner, upgrade v1alpha1.UpgradeSpec) error {
	states, err := runner.ListNodeStates(ctx)
	if err != nil {
		return err
	}
	var newlyFailed, toRollBack roster.Ordinals
	for _, ordinal := range network.NodesInTransition(session.Network) {
		pendingWork, state := runner.PendingTransition(ordinal), states.ByOrdinal[ordinal]
		switch {
		case pendingWork.Stalled != "" || workload.IsReady(state.Pod) || guardswitch.DisabledByTest("rollback-before-upgrade"):
		// The entry in spec.upgrades has no image, so only the pod template holds the new binary. A rollback that has
		// to rewrite the template would lose it.
		case upgrade.Image == "" && (state.CurrentRevision == "" || state.OnDeleteReason != ""):
		case transition.TraitsOf(pendingWork).IsRollback:
			toRollBack = append(toRollBack, ordinal)
		case failsWithNewTemplate(pendingWork, state, upgrade):
			newlyFailed = append(newlyFailed, ordinal)
		}
	}
	reverted, err := runner.RecordFailedStarts(ctx, newlyFailed)
	toRollBack = toRollBack.Union(reverted)
	if err != nil || len(toRollBack) == 0 {
		return ignoreUnlessFatal(ctx, session, err, "the rollback of "+runner.JoinNames(newlyFailed))
	}
	session.RecordEvent(ctx, network.EventWarning, v1alpha1.EventPutBack,
		runner.JoinNames(toRollBack)+" is rolled back before the upgrade, because its new pod cannot start")
	err = runner.RevertPods(ctx, toRollBack)
	if err == nil {
		err = awaitRevisions(ctx, session, runner, toRollBack, func(ordinal int) string { return runner.PendingTransition(ordinal).ToRevision })
	}
	return ignoreUnlessFatal(ctx, session, err, "the rollback of "+runner.JoinNames(toRollBack))
}

// awaitRevisions waits until each node has a pod of the given revision. The upgrade must not start earlier, because it
// changes the revision that new pods get.
func awaitRevisions(
	ctx context.Context, session *step.Session, runner *restart.Runner, nodes roster.Ordinals, revision func(ordinal int) string,
) error {
	return session.Wait(ctx, "pods with the previous revision",
		replacementPodTimeout, 500*time.Millisecond, func(ctx context.Context) (step.PollResult, error) {
			states, err := session.Workload.List(ctx)
			return step.DoneIf(err == nil && !slices.ContainsFunc(nodes, func(o int) bool {
				return states.ByOrdinal[o].PodRevision != revision(o)
			}), runner.JoinNames(nodes)), err
		})
}

// failsWithNewTemplate reports whether a restarted pod cannot start with its new template, and the upgrade is not the
// cause.
func failsWithNewTemplate(pendingWork *v1alpha1.Transition, state workload.NodeState, upgrade v1alpha1.UpgradeSpec) bool {
	hasUnverifiedTemplate := transition.IsRestartWithRollback(pendingWork) && state.PodRevision == pendingWork.ToRevision
	return hasUnverifiedTemplate && workload.StartupProblem(state.Pod) != "" && !restart.HasExitedForUpgrade(state.Pod, []v1alpha1.UpgradeSpec{upgrade})
}

// ignoreUnlessFatal logs and ignores the failure of work that a later run can repeat. It returns the error in three
// cases: the run is cancelled, the run has lost the lock, or the error is transient, so that the step is retried.
func ignoreUnlessFatal(ctx context.Context, session *step.Session, err error, work string) error {
	err = session.StoreStalls(ctx, err) // store now which nodes need a user, because an ignored error is not recorded later
	if err == nil || ctx.Err() != nil {
		return err
	}
	if fault.HasCode(err, fault.LockLost) || fault.HasCode(err, fault.Transient) {
		return err
	}
	session.Log.Warn(work+" is unfinished", "error", err)
	return nil
}

// finishPreviousUpgrade upgrades the nodes that are still halted for the previous upgrade. next is the upgrade that is
// about to start. This is the last chance, because no run can give those nodes the previous upgrade's binary once next
// has started.
func finishPreviousUpgrade(ctx context.Context, session *step.Session, runner *restart.Runner, handovers Handovers, next chain.Upgrade) error {
	vnet := session.Network
	entry := network.UpgradeEntry(vnet, next.Name)
	if network.UpgradeRecord(vnet, next.Name) != nil || entry == nil {
		return nil
	}
	observed, err := Observe(ctx, session)
	if err != nil {
		return err
	}
	record := vnet.Status.Upgrades[0]
	previous := chain.Upgrade{Name: record.Name, Height: record.Height}
	// A user may have put the next upgrade's image into a pod template already. That template must not be overwritten.
	hasOtherImage := func(o int) bool {
		return observed.NodeStates.ByOrdinal[o].TemplateImage != record.Image && observed.exclusionReason(o, record.Image) == ""
	}
	lateNodes := slices.DeleteFunc(observed.includedNodes(observed.NodeStates.ExpectedNodes(), record.Image), func(o int) bool {
		return rollout.UpgradeThatOutdatesPod(vnet, observed.NodeStates.ByOrdinal[o]) == nil || !observed.hasHaltedFor(ctx, o, previous)
	})
	switch {
	case len(lateNodes) == 0 || slices.ContainsFunc(observed.NodeStates.ExpectedNodes(), hasOtherImage):
	case observed.Head > 0 && observed.Head < next.Height:
		const requestedByUser = false
		_, err = deploy(ctx, session, runner, handovers, previous, step.WaitLimit{}, requestedByUser)
	default:
		err = replaceWithoutVerifying(ctx, session, runner, observed.NodeStates, lateNodes)
	}
	return ignoreUnlessFatal(ctx, session, err, Describe(previous.Name, previous.Height))
}

// replaceWithoutVerifying gives nodes the binary of the previous upgrade while the chain is halted for the next
// upgrade. It cannot wait for their signatures, because there are no new blocks. The nodes then halt for the next
// upgrade, whose run verifies them.
func replaceWithoutVerifying(
	ctx context.Context, session *step.Session, runner *restart.Runner, states *workload.NodeStates, lateNodes roster.Ordinals,
) error {
	lateNodes = slices.DeleteFunc(lateNodes, func(ordinal int) bool {
		return rollout.UpgradeThatOutdatesNextPod(session.Network, states.ByOrdinal[ordinal]) != nil || checkStartAllowed(ctx, session, ordinal) != nil
	})
	var pods []gate.PodDeletion
	batch := map[int]*v1alpha1.Transition{}
	for _, ordinal := range lateNodes {
		pods = append(pods, gate.PodDeletion{Ordinal: ordinal, Pod: states.ByOrdinal[ordinal].Pod, Revision: states.ByOrdinal[ordinal].NextPodRevision})
		if needsUpgradeTransition(session, session.Network, states, ordinal) {
			batch[ordinal] = gate.NewSupersedingTransition(session.Network, states, ordinal, v1alpha1.TransitionUpgrade,
				session.Network.Status.Upgrades[0].Height)
		}
	}
	if err := runner.BeginTransitions(ctx, batch); err != nil {
		return err
	}
	if err := runner.Stop(ctx, gate.StopRequest{Purpose: precondition.Upgrade, Deletions: pods, NodeStates: states}); err != nil {
		return err
	}
	return awaitRevisions(ctx, session, runner, lateNodes, func(ordinal int) string { return states.ByOrdinal[ordinal].NextPodRevision })
}
