package upgrade

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file determines which nodes an upgrade covers, and what a started upgrade has left to do. A transition is the
// record of a node's unfinished upgrade in the ValidatorNetwork's status; it is "stalled" if it needs a user. A
// follower is a non-validator node. A pod or template "predates" an upgrade if it still has the previous binary.

// NodesToUpgrade returns the nodes whose workloads an upgrade changes: all nodes that exist, with or without a stake. A
// follower, or an unused node with its own StatefulSet, is left out if Rollcall lacks permission to delete its pod.
func NodesToUpgrade(ctx context.Context, session *step.Session, units *workload.NodeStates) (scope roster.Ordinals) {
	for _, o := range slices.Sorted(maps.Keys(units.ByOrdinal)) {
		unit := units.ByOrdinal[o]
		isOptional := units.SharedStatefulSet == nil && !session.DesiredNodes().Has(o) && network.RosterEntryOf(session.Network, o) == nil
		if roster.IsFollower(o) {
			isOptional = session.HasRunPermissions()
		}
		if unit.TemplateImage == "" || isOptional && unit.Pod != nil && session.Workload.DryRunRestart(ctx, unit.Pod) != nil {
			continue
		}
		scope = append(scope, o)
	}
	return scope
}

// IsIncomplete reports, from the status and the pods alone, whether the newest started upgrade may
// have work left.
func IsIncomplete(vnet *v1alpha1.ValidatorNetwork, units *workload.NodeStates) bool {
	if len(vnet.Status.Upgrades) == 0 {
		return false
	}
	reachableAgain, stillUnreachable := splitDeferredNodes(vnet.Status.Upgrades[0], units)
	if !vnet.Status.Upgrades[0].Applied || len(nodesBeingUpgraded(vnet))+len(reachableAgain)+len(stillUnreachable) > 0 {
		return true
	}
	for ordinal, unit := range units.ByOrdinal {
		if !unit.ExpectsPod || plan.FollowerSkipReason(vnet, units, ordinal, vnet.Status.Upgrades[0].Image) != "" {
			continue
		}
		hasPrevious := rollout.UpgradeThatOutdatesPod(vnet, unit) != nil || rollout.UpgradeThatOutdatesNextPod(vnet, unit) != nil
		if hasPrevious || parseStopCause(exitMessage(unit)).kind == stopBinaryTooNew {
			return true
		}
	}
	return false
}

func exitMessage(unit workload.NodeState) string {
	if exit := workload.LastExit(unit.Pod); exit != nil && !workload.IsReady(unit.Pod) {
		return exit.Message
	}
	return ""
}

// nodesBeingUpgraded returns the validators with an Upgrade transition.
func nodesBeingUpgraded(vnet *v1alpha1.ValidatorNetwork) roster.Ordinals {
	return slices.DeleteFunc(network.NodesInTransition(vnet), func(o int) bool { return network.TransitionOf(vnet, o).Kind != v1alpha1.TransitionUpgrade })
}

// canFixTemplate reports whether a workload's template has the new binary, or would get it from the upgrade's image.
func canFixTemplate(vnet *v1alpha1.ValidatorNetwork, record v1alpha1.UpgradeStatus, unit workload.NodeState) bool {
	return rollout.UpgradeThatOutdates(vnet, unit.TemplateRevision, unit.TemplateImage) == nil || record.Image != "" && unit.TemplateImage != record.Image
}

// mayDowngrade reports whether a pod that got the new binary too early may get the previous revision again. If the pod
// shares its StatefulSet, any other pod that is recreated during the downgrade gets the previous revision too. That
// risk is acceptable only if the chain has stopped at the upgrade, and may need this validator to resume.
func (obs *Observation) mayDowngrade(record v1alpha1.UpgradeStatus, ordinal int, chainStopped bool) bool {
	units := obs.Units
	if passedHeight := max(obs.Head, obs.session.Network.Status.Height) > record.Height+1; passedHeight && !obs.FromExternalNode &&
		len(units.ExpectedValidators()) > 1 {
		chainStopped = false // the chain has stopped later, for another cause
	}
	return slices.Contains(record.PreviousRevisions, units.ByOrdinal[ordinal].CurrentRevision) &&
		(!units.SharesStatefulSet(ordinal) || chainStopped || control.Disabled("shared-downgrade"))
}

// RemainingWork describes the work that the newest started upgrade has left, or returns "" if there is none. actionable
// is true if a run can do that work now. snapshot is nil if the chain could not be observed.
func (obs *Observation) RemainingWork(ctx context.Context, snapshot *census.Census) (work string, actionable bool) {
	vnet := obs.session.Network
	record, stalled := vnet.Status.Upgrades[0], false
	entry := network.UpgradeEntry(vnet, record.Name)
	if reachableAgain, _ := splitDeferredNodes(record, obs.Units); len(reachableAgain) > 0 {
		return "the cluster of " + obs.Units.Layout.DisplayName(reachableAgain[0]) + " responds again", true
	}
	unreachable := obs.Units.UnreadableNodes()
	if len(unreachable) > 0 {
		work = describeDeferred(obs.Units, unreachable)
	}
	for _, ordinal := range nodesBeingUpgraded(vnet).Without(unreachable) {
		pendingWork := network.TransitionOf(vnet, ordinal)
		// A stalled node that works again counts only if the chain runs. One node cannot resume a halted chain, so
		// another run would only occupy the network's lock.
		unblocked := snapshot != nil && !snapshot.IsHalted() && plan.CanResumeTransition(snapshot, ordinal, pendingWork)
		imageChanged := entry != nil && entry.Image != record.Image
		if pendingWork.Stalled == "" || unblocked || imageChanged {
			return obs.Units.Layout.DisplayName(ordinal) + " is not proven to sign with the new binary", true
		}
		work, stalled = pendingWork.Stalled, true
	}
	if !record.Applied && !stalled {
		return "no upgraded validator has signed a block yet", true
	}
	for _, ordinal := range obs.includedNodes(obs.Units.ExpectedNodes(), record.Image) {
		work, actionable = obs.remainingWorkOfNode(ctx, snapshot, ordinal, work)
		if actionable {
			return work, true
		}
	}
	return work, false
}

// remainingWorkOfNode is RemainingWork for one node. work is what the caller has found so far; it is returned unchanged
// unless this node has something more urgent.
func (obs *Observation) remainingWorkOfNode(ctx context.Context, snapshot *census.Census, ordinal int, work string) (_ string, actionable bool) {
	vnet := obs.session.Network
	record := vnet.Status.Upgrades[0]
	upgrade := chain.Upgrade{Name: record.Name, Height: record.Height}
	unit, title := obs.Units.ByOrdinal[ordinal], obs.Units.Layout.DisplayName(ordinal)
	pendingWork := network.TransitionOf(vnet, ordinal)
	switch {
	// A stalled upgrade, which RemainingWork has reported.
	case pendingWork != nil && pendingWork.Kind == v1alpha1.TransitionUpgrade && !wouldLoseBinary(vnet, record, unit):
	case awaitsReplacementPod(vnet, unit):
	case rollout.UpgradeThatOutdatesPod(vnet, unit) != nil && checkMayStart(ctx, obs.session, ordinal) != nil:
		work = title + " is not restarted while its Secret holds another private key, or that of a remote signer or of another network"
	case rollout.UpgradeThatOutdatesPod(vnet, unit) != nil && obs.hasHaltedFor(ctx, ordinal, upgrade):
		work = title + " has halted with the previous binary"
		if canFixTemplate(vnet, record, unit) {
			return work, true
		}
		work += ", and its pod template still has that binary"
	case unit.Pod != nil && obs.hasBinaryTooEarly(ctx, ordinal, upgrade) && slices.Contains(record.PreviousRevisions, unit.CurrentRevision):
		work = title + " has the new binary below the height"
		if obs.mayDowngrade(record, ordinal, getsNoBlocks(snapshot)) {
			return work, true
		}
		work += fmt.Sprintf(", and needs a snapshot from above height %d", record.Height)
	case rollout.UpgradeThatOutdatesNextPod(vnet, unit) != nil && obs.needsNewTemplate(ordinal):
		work = "a lost pod of " + obs.Units.Layout.Workload(ordinal).String() + " would get the previous binary"
		if canFixTemplate(vnet, record, unit) {
			return work, true
		}
	case rollout.UpgradeThatOutdatesPod(vnet, unit) != nil && work == "":
		work = fmt.Sprintf("%s keeps the previous binary until its node reaches height %d", title, record.Height)
	}
	return work, false
}

// needsNewTemplate reports whether a node's pod must get the new binary if it is deleted and recreated now.
func (obs *Observation) needsNewTemplate(ordinal int) bool {
	units, vnet := obs.Units, obs.session.Network
	if !units.SharesStatefulSet(ordinal) {
		return rollout.UpgradeThatOutdatesPod(vnet, units.ByOrdinal[ordinal]) == nil
	}
	isBehind := func(o int) bool {
		return units.ByOrdinal[o].Pod == nil || rollout.UpgradeThatOutdatesPod(vnet, units.ByOrdinal[o]) != nil
	}
	if record := vnet.Status.Upgrades[0]; record.Applied && obs.Head < record.Height && len(slices.DeleteFunc(units.ExpectedNodes(), isBehind)) == 0 {
		return false // no pod or node shows the upgrade, so the nodes may be starting a new chain
	}
	return !isWholeSetBehind(units, ordinal, isBehind)
}

// wouldLoseBinary reports whether an upgraded pod would come back with the previous binary, and a run can correct that.
func wouldLoseBinary(vnet *v1alpha1.ValidatorNetwork, record v1alpha1.UpgradeStatus, unit workload.NodeState) bool {
	upgraded := unit.Pod != nil && rollout.UpgradeThatOutdatesPod(vnet, unit) == nil
	return upgraded && rollout.UpgradeThatOutdatesNextPod(vnet, unit) != nil && canFixTemplate(vnet, record, unit)
}

// awaitsReplacementPod reports whether a pod is terminating, and its replacement gets the new binary.
func awaitsReplacementPod(vnet *v1alpha1.ValidatorNetwork, unit workload.NodeState) bool {
	return unit.Pod != nil && unit.Pod.DeletionTimestamp != nil && rollout.UpgradeThatOutdatesNextPod(vnet, unit) == nil
}

// getsNoBlocks reports whether none of the network's nodes is known to follow a running chain.
func getsNoBlocks(snapshot *census.Census) bool {
	return snapshot == nil || snapshot.IsHalted() || len(snapshot.SyncedNodes()) == 0
}
