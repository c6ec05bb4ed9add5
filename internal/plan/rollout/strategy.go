package rollout

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file decides which revision a lost pod gets, by choosing the update strategy of its StatefulSet. Below a
// partition, a pod is recreated from status.currentRevision. With OnDelete (a pin), it is recreated from the pod
// template.

// UpdatesToPause returns the updates that pause the StatefulSets' rollouts with a partition, so that editing a pod
// template restarts no managed or desired node. They also remove any OnDelete strategy that Rollcall has set and no
// longer needs.
func (f *Facts) Pauses(desired roster.Ordinals) (updates []workload.SetPlan) {
	for _, ordinal := range f.u.AskedNodes() {
		state := f.u.Each[ordinal]
		managed := desired.Has(ordinal) || roster.IsFollower(ordinal) || network.Entry(f.n, ordinal) != nil
		if !state.Paused && managed || state.OverrideEnded() {
			updates = append(updates, workload.SetPlan{Node: ordinal, Strategy: workload.Pause})
		}
	}
	return updates
}

// WouldRevertIfLost reports whether a node's pod would return with an earlier revision if it were lost.
func (f *Facts) Exposed(node int) bool {
	state := f.u.Each[node]
	return state.Paused && state.Pod != nil &&
		state.Next != state.Revision && state.Next != state.Template
}

// UpdatesToPin returns the updates that set OnDelete, so that a lost pod is recreated from the current template. That
// is needed if every node already runs the template, or if migrated data requires it. Without OnDelete, Kubernetes uses
// the template only once all pods are updated and ready.
func (f *Facts) Pins() (updates []workload.SetPlan) {
	seen := map[*setDecision]bool{}
	for _, ordinal := range f.u.AskedNodes() {
		if !f.Exposed(ordinal) || seen[f.setOf(ordinal)] {
			continue
		}
		state, decision := f.u.Each[ordinal], f.setOf(ordinal)
		seen[decision] = true
		unfinished := network.Failed(f.n, state.Template) || slices.ContainsFunc(decision.nodes, func(ordinal int) bool {
			return f.u.Each[ordinal].Asked && (f.u.Each[ordinal].Revision != state.Template || network.Transition(f.n, ordinal) != nil)
		})
		if !unfinished || decision.base == state.Template && f.superseded(ordinal, state.Next) {
			updates = append(updates, workload.SetPlan{Node: ordinal, Strategy: workload.Pin})
		}
	}
	return updates
}

// UpdatesToRollBack returns the update that makes a node's StatefulSet create pods from an earlier revision; nil if it
// already does. The update rewrites the template, because a partition is not enough: currentRevision advances once all
// pods are ready, and OnDelete uses only the template.
func (f *Facts) Return(node int, revision string) []workload.SetPlan {
	state := f.u.Each[node]
	if state.Next == revision ||
		state.Current == revision && state.Override == "" || control.Disabled("restore-template") {
		return nil
	}
	return []workload.SetPlan{{Node: node, Base: revision, Strategy: workload.Pin}}
}
