package rollout

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file decides which revision a lost pod gets.

// Pauses returns the changes that pause the StatefulSets' rollouts, so that editing a pod template restarts no
// managed or desired node. They also remove any OnDelete strategy that Rollcall has set and no longer needs.
func (f *Facts) Pauses(desired roster.Ordinals) (plans []workload.SetPlan) {
	for _, o := range f.u.AskedNodes() {
		unit := f.u.Each[o]
		managed := desired.Has(o) || roster.IsFollower(o) || network.Entry(f.n, o) != nil
		if !unit.Paused && managed || unit.OverrideEnded() {
			plans = append(plans, workload.SetPlan{Node: o, Strategy: workload.Pause})
		}
	}
	return plans
}

// Exposed reports whether a node's pod would return with an earlier revision if it were lost.
func (f *Facts) Exposed(node int) bool {
	unit := f.u.Each[node]
	return unit.Paused && unit.Pod != nil &&
		unit.Next != unit.Revision && unit.Next != unit.Template
}

// Pins returns the changes that set OnDelete, so that a lost pod is recreated from the current template. That is
// needed if every node runs the template, or if migrated data requires it. Kubernetes does so by itself only once
// all pods are updated and ready.
func (f *Facts) Pins() (plans []workload.SetPlan) {
	seen := map[*setDecision]bool{}
	for _, o := range f.u.AskedNodes() {
		if !f.Exposed(o) || seen[f.setOf(o)] {
			continue
		}
		unit, s := f.u.Each[o], f.setOf(o)
		seen[s] = true
		unfinished := network.Failed(f.n, unit.Template) || slices.ContainsFunc(s.nodes, func(o int) bool {
			return f.u.Each[o].Asked && (f.u.Each[o].Revision != unit.Template || network.Transition(f.n, o) != nil)
		})
		if !unfinished || s.base == unit.Template && f.superseded(o, unit.Next) {
			plans = append(plans, workload.SetPlan{Node: o, Strategy: workload.Pin})
		}
	}
	return plans
}

// Return returns the change that makes a node's StatefulSet create pods from an earlier revision; none if it
// already does. The template must be rewritten: currentRevision advances once all pods are ready, and OnDelete
// uses only the template.
func (f *Facts) Return(node int, revision string) []workload.SetPlan {
	unit := f.u.Each[node]
	if unit.Next == revision ||
		unit.Current == revision && unit.Override == "" || control.Disabled("restore-template") {
		return nil
	}
	return []workload.SetPlan{{Node: node, Base: revision, Strategy: workload.Pin}}
}
