package upgrade

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file determines which nodes an upgrade covers, and what a started upgrade has left to do.

// NodesToUpgrade returns the nodes whose workloads an upgrade changes: all nodes that exist, with or without a stake.
// Two kinds of nodes are optional, and are left out if Rollcall lacks permission to delete their pods:
//   - A follower.
//   - A node that has its own StatefulSet, and is neither desired nor listed in status.roster.
func NodesToUpgrade(ctx context.Context, session *step.Session, states *workload.NodeStates) (scope roster.Ordinals) {
	for _, o := range slices.Sorted(maps.Keys(states.ByOrdinal)) {
		state := states.ByOrdinal[o]
		isOptional := states.SharedStatefulSet == nil && !session.DesiredNodes().Has(o) && network.RosterEntryOf(session.Network, o) == nil
		if roster.IsFollower(o) {
			isOptional = session.HasRunPermissions()
		}
		if state.TemplateImage == "" || isOptional && state.Pod != nil && session.Workload.DryRunRestart(ctx, state.Pod) != nil {
			continue
		}
		scope = append(scope, o)
	}
	return scope
}

// IsIncomplete reports, from the status and the pods alone, whether the newest started upgrade may
// have work left.
func IsIncomplete(vnet *v1alpha1.ValidatorNetwork, states *workload.NodeStates) bool {
	if len(vnet.Status.Upgrades) == 0 {
		return false
	}
	reachableAgain, stillUnreachable := splitDeferredNodes(vnet.Status.Upgrades[0], states)
	if !vnet.Status.Upgrades[0].Applied || len(nodesBeingUpgraded(vnet))+len(reachableAgain)+len(stillUnreachable) > 0 {
		return true
	}
	for ordinal, state := range states.ByOrdinal {
		if !state.ExpectsPod || plan.FollowerSkipReason(vnet, states, ordinal, vnet.Status.Upgrades[0].Image) != "" {
			continue
		}
		hasPreviousBinary := rollout.UpgradeThatOutdatesPod(vnet, state) != nil || rollout.UpgradeThatOutdatesNextPod(vnet, state) != nil
		if hasPreviousBinary || parseStopCause(exitMessage(state)).kind == stopBinaryTooNew {
			return true
		}
	}
	return false
}

func exitMessage(state workload.NodeState) string {
	if exit := workload.LastExit(state.Pod); exit != nil && !workload.IsReady(state.Pod) {
		return exit.Message
	}
	return ""
}

// nodesBeingUpgraded returns the nodes with an Upgrade transition.
func nodesBeingUpgraded(vnet *v1alpha1.ValidatorNetwork) roster.Ordinals {
	return slices.DeleteFunc(network.NodesInTransition(vnet), func(o int) bool { return network.TransitionOf(vnet, o).Kind != v1alpha1.TransitionUpgrade })
}

// canFixTemplate reports whether a workload's template has the new binary, or would get it from the upgrade's image.
func canFixTemplate(vnet *v1alpha1.ValidatorNetwork, record v1alpha1.UpgradeStatus, state workload.NodeState) bool {
	return rollout.UpgradeThatOutdates(vnet, state.TemplateRevision, state.TemplateImage) == nil || record.Image != "" && state.TemplateImage != record.Image
}

// canDowngradeSafely reports whether it is safe to give the previous revision back to a pod that got the new binary too
// early. If the pod shares its StatefulSet, any other pod that is recreated during the downgrade gets the previous
// revision too. That risk is acceptable only if the chain has stopped at the upgrade, and might need this validator to
// resume.
func (obs *Observation) canDowngradeSafely(record v1alpha1.UpgradeStatus, ordinal int, chainStopped bool) bool {
	states := obs.NodeStates
	if passedHeight := max(obs.Head, obs.session.Network.Status.Height) > record.Height+1; passedHeight && !obs.FromExternalNode &&
		len(states.ExpectedValidators()) > 1 {
		chainStopped = false // the chain has stopped later, for another cause
	}
	return slices.Contains(record.PreviousRevisions, states.ByOrdinal[ordinal].CurrentRevision) &&
		(!states.SharesStatefulSet(ordinal) || chainStopped || guardswitch.DisabledByTest("shared-downgrade"))
}

// hasPodToDowngrade reports whether a pod has got the binary of a started upgrade too early, and may get the previous
// binary again.
func (obs *Observation) hasPodToDowngrade(ctx context.Context, name string, snapshot *census.Census) bool {
	record := network.UpgradeRecord(obs.session.Network, name)
	return record != nil && slices.ContainsFunc(obs.NodeStates.ExpectedNodes(), func(o int) bool {
		return obs.hasBinaryTooEarly(ctx, o, chain.Upgrade{Name: name}) && obs.canDowngradeSafely(*record, o, getsNoBlocks(snapshot))
	})
}

// RemainingWork describes the work that the newest started upgrade has left, or returns "" if there is none. actionable
// is true if a run can do that work now. snapshot is nil if the chain could not be observed.
func (obs *Observation) RemainingWork(ctx context.Context, snapshot *census.Census) (work string, actionable bool) {
	vnet := obs.session.Network
	record, stalled := vnet.Status.Upgrades[0], false
	entry := network.UpgradeEntry(vnet, record.Name)
	if reachableAgain, _ := splitDeferredNodes(record, obs.NodeStates); len(reachableAgain) > 0 {
		return "the cluster of " + obs.NodeStates.Layout.DisplayName(reachableAgain[0]) + " responds again", true
	}
	unreachable := obs.NodeStates.UnreadableNodes()
	if len(unreachable) > 0 {
		work = describeDeferred(obs.NodeStates, unreachable)
	}
	for _, ordinal := range nodesBeingUpgraded(vnet).Without(unreachable) {
		pendingWork := network.TransitionOf(vnet, ordinal)
		// A stalled node that works again is worth another run only if the chain is running. One node cannot resume a
		// halted chain, so another run would only occupy the network's lock.
		unblocked := snapshot != nil && !snapshot.IsHalted() && plan.CanResumeTransition(snapshot, ordinal, pendingWork)
		imageChanged := entry != nil && entry.Image != record.Image
		if pendingWork.Stalled == "" || unblocked || imageChanged {
			return obs.NodeStates.Layout.DisplayName(ordinal) + " is not proven to sign with the new binary", true
		}
		work, stalled = pendingWork.Stalled, true
	}
	if !record.Applied && !stalled {
		return "no upgraded validator has signed a block yet", true
	}
	for _, ordinal := range obs.includedNodes(obs.NodeStates.ExpectedNodes(), record.Image) {
		work, actionable = obs.remainingWorkOfNode(ctx, snapshot, ordinal, work)
		if actionable {
			return work, true
		}
	}
	return work, false
}

// remainingWorkOfNode is RemainingWork for one node. work is what the caller has found so far; it is returned unchanged
// if this node has nothing to report, or has merely not reached the height.
func (obs *Observation) remainingWorkOfNode(ctx context.Context, snapshot *census.Census, ordinal int, work string) (_ string, actionable bool) {
	vnet := obs.session.Network
	record := vnet.Status.Upgrades[0]
	upgrade := chain.Upgrade{Name: record.Name, Height: record.Height}
	state, displayName := obs.NodeStates.ByOrdinal[ordinal], obs.NodeStates.Layout.DisplayName(ordinal)
	pendingWork := network.TransitionOf(vnet, ordinal)
	switch {
	// RemainingWork has already reported this node's transition.
	case pendingWork != nil && pendingWork.Kind == v1alpha1.TransitionUpgrade && !wouldLoseBinary(vnet, record, state):
	case awaitsReplacementPod(vnet, state):
	case rollout.UpgradeThatOutdatesPod(vnet, state) != nil && checkStartAllowed(ctx, obs.session, ordinal) != nil:
		work = displayName + " is not restarted while its Secret holds another private key, or that of a remote signer or of another network"
	case rollout.UpgradeThatOutdatesPod(vnet, state) != nil && obs.hasHaltedFor(ctx, ordinal, upgrade):
		return obs.remainingWorkOfHaltedNode(ctx, record, ordinal)
	case state.Pod != nil && obs.hasBinaryTooEarly(ctx, ordinal, upgrade) && slices.Contains(record.PreviousRevisions, state.CurrentRevision):
		work = displayName + " has the new binary below the height"
		if obs.canDowngradeSafely(record, ordinal, getsNoBlocks(snapshot)) {
			return work, true
		}
		work += fmt.Sprintf(", and needs a snapshot from above height %d", record.Height)
	case rollout.UpgradeThatOutdatesNextPod(vnet, state) != nil && obs.nextPodNeedsNewBinary(ordinal):
		work = "a lost pod of " + obs.NodeStates.Layout.Workload(ordinal).String() + " would get the previous binary"
		// The next pod's revision comes from the StatefulSet's status, which is stale right after an upgrade's last write.
		if canFixTemplate(vnet, record, state) && !state.HasUnobservedChange {
			return work, true
		}
	case rollout.UpgradeThatOutdatesPod(vnet, state) != nil && work == "":
		work = fmt.Sprintf("%s keeps the previous binary until its node reaches height %d", displayName, record.Height)
	}
	return work, false
}

// remainingWorkOfHaltedNode is RemainingWork for a node that has halted with the previous binary.
func (obs *Observation) remainingWorkOfHaltedNode(ctx context.Context, record v1alpha1.UpgradeStatus, ordinal int) (work string, actionable bool) {
	work = obs.NodeStates.Layout.DisplayName(ordinal) + " has halted with the previous binary"
	if err := checkHaltedPodReplaceable(ctx, obs.session, obs.NodeStates, ordinal, record.Image); fault.HasCode(err, fault.Refused) {
		return work + ": " + err.Error(), false
	}
	if !canFixTemplate(obs.session.Network, record, obs.NodeStates.ByOrdinal[ordinal]) {
		return work + ", and its pod template still has that binary", false
	}
	return work, true
}

// nextPodNeedsNewBinary reports whether a node's pod must get the new binary if it is deleted and recreated now.
func (obs *Observation) nextPodNeedsNewBinary(ordinal int) bool {
	states, vnet := obs.NodeStates, obs.session.Network
	if !states.SharesStatefulSet(ordinal) {
		return rollout.UpgradeThatOutdatesPod(vnet, states.ByOrdinal[ordinal]) == nil
	}
	isBehind := func(o int) bool {
		return states.ByOrdinal[o].Pod == nil || rollout.UpgradeThatOutdatesPod(vnet, states.ByOrdinal[o]) != nil
	}
	if record := vnet.Status.Upgrades[0]; record.Applied && obs.Head < record.Height && len(slices.DeleteFunc(states.ExpectedNodes(), isBehind)) == 0 {
		return false // no pod or node shows the upgrade, so the nodes may be starting a new chain
	}
	return !isWholeStatefulSetBehind(states, ordinal, isBehind)
}

// wouldLoseBinary reports whether an upgraded pod would come back with the previous binary, and a run can correct that.
func wouldLoseBinary(vnet *v1alpha1.ValidatorNetwork, record v1alpha1.UpgradeStatus, state workload.NodeState) bool {
	upgraded := state.Pod != nil && rollout.UpgradeThatOutdatesPod(vnet, state) == nil
	return upgraded && rollout.UpgradeThatOutdatesNextPod(vnet, state) != nil && canFixTemplate(vnet, record, state)
}

// awaitsReplacementPod reports whether a pod is terminating, and its replacement gets the new binary.
func awaitsReplacementPod(vnet *v1alpha1.ValidatorNetwork, state workload.NodeState) bool {
	return state.Pod != nil && state.Pod.DeletionTimestamp != nil && rollout.UpgradeThatOutdatesNextPod(vnet, state) == nil
}

// getsNoBlocks reports whether none of the network's nodes is known to follow a running chain.
func getsNoBlocks(snapshot *census.Census) bool {
	return snapshot == nil || snapshot.IsHalted() || len(snapshot.SyncedNodes()) == 0
}
