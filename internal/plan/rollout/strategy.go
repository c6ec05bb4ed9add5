package rollout

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file decides which revision a lost pod gets, by choosing the update strategy of its StatefulSet. With
// RollingUpdate, a pod whose ordinal is below the partition is recreated from status.currentRevision. With OnDelete, a
// pod is recreated from the pod template. Setting OnDelete for that purpose is called pinning the template.

// UpdatesToPause returns the updates that pause the workloads' rollouts, so that an edit of a pod
// template restarts no pod. It covers the validators in status.roster, the validators in desired, and the followers.
// The updates also remove any OnDelete strategy that Rollcall has set and no longer needs.
func (f *Planner) UpdatesToPause(desired roster.Ordinals) (updates []workload.Update) {
	for _, ordinal := range f.states.ExpectedNodes() {
		state := f.states.ByOrdinal[ordinal]
		managed := desired.Has(ordinal) || roster.IsFollower(ordinal) || network.RosterEntryOf(f.vnet, ordinal) != nil
		// A run needs the partition of a StatefulSet, whereas it can stage its changes in any Deployment.
		needsPause := !state.IsRolloutPaused || state.CanPause && f.vnet.PausesRollouts()
		if needsPause && managed || state.IsOnDeleteObsolete() {
			updates = append(updates, workload.Update{Ordinal: ordinal, Strategy: workload.PauseRollout})
		}
	}
	return updates
}

// WouldRevertIfLost reports whether a node's pod would return with an earlier revision if it were lost.
func (f *Planner) WouldRevertIfLost(node int) bool {
	state := f.states.ByOrdinal[node]
	return state.IsRolloutPaused && state.Pod != nil &&
		state.NextPodRevision != state.PodRevision && state.NextPodRevision != state.TemplateRevision
}

// UpdatesToPin returns the updates that set OnDelete, so that a lost pod is recreated from the current template.
//
// Kubernetes advances status.currentRevision only once all pods are updated and ready. Until then, a lost pod returns
// to the earlier revision. That is wrong in two cases:
//   - Every node already runs the template, but some pod is not ready.
//   - The template's binary has migrated a node's data, which the earlier revision may be unable to open.
func (f *Planner) UpdatesToPin() (updates []workload.Update) {
	seen := map[*statefulSetDecision]bool{}
	for _, ordinal := range f.states.ExpectedNodes() {
		if !f.WouldRevertIfLost(ordinal) || seen[f.decisionFor(ordinal)] {
			continue
		}
		state, decision := f.states.ByOrdinal[ordinal], f.decisionFor(ordinal)
		seen[decision] = true
		unfinished := network.IsRevisionFailed(f.vnet, state.TemplateRevision) || slices.ContainsFunc(decision.nodes, func(ordinal int) bool {
			return f.states.ByOrdinal[ordinal].ExpectsPod &&
				(f.states.ByOrdinal[ordinal].PodRevision != state.TemplateRevision || network.TransitionOf(f.vnet, ordinal) != nil)
		})
		if !unfinished || decision.base == state.TemplateRevision && f.isSuperseded(ordinal, state.NextPodRevision) {
			updates = append(updates, workload.Update{Ordinal: ordinal, Strategy: workload.PinTemplate})
		}
	}
	return updates
}

// UpdatesToRollBack returns the update that makes a node's StatefulSet create pods from an earlier revision; nil if
// it already does.
//
// A partition could only bring back status.currentRevision. But that field advances to the new revision as soon as
// all pods are ready, even if they do not sign, and the OnDelete strategy ignores the field. So the update writes the
// earlier revision into the pod template.
func (f *Planner) UpdatesToRollBack(node int, revision string) []workload.Update {
	state := f.states.ByOrdinal[node]
	if state.NextPodRevision == revision ||
		state.CurrentRevision == revision && state.OnDeleteReason == "" || guardswitch.DisabledByTest("restore-template") {
		return nil
	}
	return []workload.Update{{Ordinal: node, BaseRevision: revision, Strategy: workload.PinTemplate}}
}
