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
func Scope(ctx context.Context, session *step.Session, units *workload.Units) (scope roster.Ordinals) {
	for _, o := range slices.Sorted(maps.Keys(units.Each)) {
		unit := units.Each[o]
		isOptional := units.Set == nil && !session.WantedNodes().Has(o) && network.Entry(session.Network, o) == nil
		if roster.IsFollower(o) {
			isOptional = session.HasRunAccount()
		}
		if unit.Image == "" || isOptional && unit.Pod != nil && session.Workload.MayRestart(ctx, unit.Pod) != nil {
			continue
		}
		scope = append(scope, o)
	}
	return scope
}

// IsIncomplete reports, from the status and the pods alone, whether the newest started upgrade may
// have work left.
func Incomplete(vnet *v1alpha1.ValidatorNetwork, units *workload.Units) bool {
	if len(vnet.Status.Upgrades) == 0 {
		return false
	}
	reachableAgain, stillUnreachable := deferred(vnet.Status.Upgrades[0], units)
	if !vnet.Status.Upgrades[0].Applied || len(transitions(vnet))+len(reachableAgain)+len(stillUnreachable) > 0 {
		return true
	}
	for ordinal, unit := range units.Each {
		if !unit.Asked || plan.LeftBehind(vnet, units, ordinal, vnet.Status.Upgrades[0].Image) != "" {
			continue
		}
		hasPrevious := rollout.PodPredates(vnet, unit) != nil || rollout.NextPredates(vnet, unit) != nil
		if hasPrevious || parseStop(exitMessage(unit)).kind == premature {
			return true
		}
	}
	return false
}

func exitMessage(unit workload.Unit) string {
	if exit := workload.LastExit(unit.Pod); exit != nil && !workload.Ready(unit.Pod) {
		return exit.Message
	}
	return ""
}

// nodesBeingUpgraded returns the validators with an Upgrade transition.
func transitions(vnet *v1alpha1.ValidatorNetwork) roster.Ordinals {
	return slices.DeleteFunc(network.InTransition(vnet), func(o int) bool { return network.Transition(vnet, o).Kind != v1alpha1.TransitionUpgrade })
}

// canFixTemplate reports whether a workload's template has the new binary, or would get it from the upgrade's image.
func canFixTemplate(vnet *v1alpha1.ValidatorNetwork, record v1alpha1.UpgradeStatus, unit workload.Unit) bool {
	return rollout.Predates(vnet, unit.Template, unit.Image) == nil || record.Image != "" && unit.Image != record.Image
}

// mayDowngrade reports whether a pod that got the new binary too early may get the previous revision again. If the pod
// shares its StatefulSet, any other pod that is recreated during the downgrade gets the previous revision too. That
// risk is acceptable only if the chain has stopped at the upgrade, and may need this validator to resume.
func (obs *Facts) mayDowngrade(record v1alpha1.UpgradeStatus, ordinal int, chainStopped bool) bool {
	units := obs.Units
	if passedHeight := max(obs.Head, obs.s.Network.Status.Height) > record.Height+1; passedHeight && !obs.Outside &&
		len(units.Asked()) > 1 {
		chainStopped = false // the chain has stopped later, for another cause
	}
	return slices.Contains(record.PreviousRevisions, units.Each[ordinal].Current) &&
		(!units.Shared(ordinal) || chainStopped || control.Disabled("shared-downgrade"))
}

// RemainingWork describes the work that the newest started upgrade has left, or returns "" if there is none. actionable
// is true if a run can do that work now. snapshot is nil if the chain could not be observed.
func (obs *Facts) Remaining(ctx context.Context, snapshot *census.Census) (work string, actionable bool) {
	vnet := obs.s.Network
	record, stalled := vnet.Status.Upgrades[0], false
	entry := network.UpgradeEntry(vnet, record.Name)
	if reachableAgain, _ := deferred(record, obs.Units); len(reachableAgain) > 0 {
		return "the cluster of " + obs.Units.Order.Title(reachableAgain[0]) + " responds again", true
	}
	unreachable := obs.Units.Unknown()
	if len(unreachable) > 0 {
		work = describeDeferred(obs.Units, unreachable)
	}
	for _, ordinal := range transitions(vnet).Without(unreachable) {
		pendingWork := network.Transition(vnet, ordinal)
		// A stalled node that works again counts only if the chain runs. One node cannot resume a halted chain, so
		// another run would only occupy the network's lock.
		unblocked := snapshot != nil && !snapshot.Halted() && plan.Unblocked(snapshot, ordinal, pendingWork)
		imageChanged := entry != nil && entry.Image != record.Image
		if pendingWork.Stalled == "" || unblocked || imageChanged {
			return obs.Units.Order.Title(ordinal) + " is not proven to sign with the new binary", true
		}
		work, stalled = pendingWork.Stalled, true
	}
	if !record.Applied && !stalled {
		return "no upgraded validator has signed a block yet", true
	}
	for _, ordinal := range obs.included(obs.Units.AskedNodes(), record.Image) {
		work, actionable = obs.remainingOf(ctx, snapshot, ordinal, work)
		if actionable {
			return work, true
		}
	}
	return work, false
}

// remainingWorkOfNode is RemainingWork for one node. work is what the caller has found so far; it is returned unchanged
// unless this node has something more urgent.
func (obs *Facts) remainingOf(ctx context.Context, snapshot *census.Census, ordinal int, work string) (_ string, actionable bool) {
	vnet := obs.s.Network
	record := vnet.Status.Upgrades[0]
	upgrade := chain.Upgrade{Name: record.Name, Height: record.Height}
	unit, title := obs.Units.Each[ordinal], obs.Units.Order.Title(ordinal)
	pendingWork := network.Transition(vnet, ordinal)
	switch {
	// A stalled upgrade, which RemainingWork has reported.
	case pendingWork != nil && pendingWork.Kind == v1alpha1.TransitionUpgrade && !wouldLoseBinary(vnet, record, unit):
	case awaitsSuccessor(vnet, unit):
	case rollout.PodPredates(vnet, unit) != nil && refuseStart(ctx, obs.s, ordinal) != nil:
		work = title + " is not restarted while its Secret holds another private key, or that of a remote signer or of another network"
	case rollout.PodPredates(vnet, unit) != nil && obs.halted(ctx, ordinal, upgrade):
		work = title + " has halted with the previous binary"
		if canFixTemplate(vnet, record, unit) {
			return work, true
		}
		work += ", and its pod template still has that binary"
	case unit.Pod != nil && obs.early(ctx, ordinal, upgrade) && slices.Contains(record.PreviousRevisions, unit.Current):
		work = title + " has the new binary below the height"
		if obs.mayDowngrade(record, ordinal, getsNoBlocks(snapshot)) {
			return work, true
		}
		work += fmt.Sprintf(", and needs a snapshot from above height %d", record.Height)
	case rollout.NextPredates(vnet, unit) != nil && obs.needsNewTemplate(ordinal):
		work = "a lost pod of " + obs.Units.Order.Workload(ordinal).String() + " would get the previous binary"
		if canFixTemplate(vnet, record, unit) {
			return work, true
		}
	case rollout.PodPredates(vnet, unit) != nil && work == "":
		work = fmt.Sprintf("%s keeps the previous binary until its node reaches height %d", title, record.Height)
	}
	return work, false
}

// needsNewTemplate reports whether a node's pod must get the new binary if it is deleted and recreated now.
func (obs *Facts) needsNewTemplate(ordinal int) bool {
	units, vnet := obs.Units, obs.s.Network
	if !units.Shared(ordinal) {
		return rollout.PodPredates(vnet, units.Each[ordinal]) == nil
	}
	isBehind := func(o int) bool { return units.Each[o].Pod == nil || rollout.PodPredates(vnet, units.Each[o]) != nil }
	if record := vnet.Status.Upgrades[0]; record.Applied && obs.Head < record.Height && len(slices.DeleteFunc(units.AskedNodes(), isBehind)) == 0 {
		return false // no pod or node shows the upgrade, so the nodes may be starting a new chain
	}
	return !setIsBehind(units, ordinal, isBehind)
}

// wouldLoseBinary reports whether an upgraded pod would come back with the previous binary, and a run can correct that.
func wouldLoseBinary(vnet *v1alpha1.ValidatorNetwork, record v1alpha1.UpgradeStatus, unit workload.Unit) bool {
	upgraded := unit.Pod != nil && rollout.PodPredates(vnet, unit) == nil
	return upgraded && rollout.NextPredates(vnet, unit) != nil && canFixTemplate(vnet, record, unit)
}

// awaitsReplacementPod reports whether a pod is terminating, and its replacement gets the new binary.
func awaitsSuccessor(vnet *v1alpha1.ValidatorNetwork, unit workload.Unit) bool {
	return unit.Pod != nil && unit.Pod.DeletionTimestamp != nil && rollout.NextPredates(vnet, unit) == nil
}

// getsNoBlocks reports whether none of the network's nodes is known to follow a running chain.
func getsNoBlocks(snapshot *census.Census) bool {
	return snapshot == nil || snapshot.Halted() || len(snapshot.Observers()) == 0
}
