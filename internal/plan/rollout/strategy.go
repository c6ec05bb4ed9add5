package rollout

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file decides which revision a lost pod gets.

// Pauses returns the changes after which no edit of a template restarts a node of the roster, or a desired
// one. They also end each OnDelete of Rollcall that has served its purpose.
func (f *Facts) Pauses(desired roster.Ordinals) (plans []workload.SetPlan) {
	for _, o := range f.u.AskedNodes() {
		if unit := f.u.Each[o]; !unit.Paused && (desired.Has(o) || roster.IsFollower(o) || network.Entry(f.n, o) != nil) || unit.OverrideEnded() {
			plans = append(plans, workload.SetPlan{Node: o, Strategy: workload.Pause})
		}
	}
	return plans
}

// Exposed reports whether a node's pod would return with an earlier revision if it were lost.
func (f *Facts) Exposed(node int) bool {
	unit := f.u.Each[node]
	return unit.Paused && unit.Pod != nil && unit.Next != unit.Revision && unit.Next != unit.Template
}

// Pins returns the changes that give lost pods the template, where every node has it or migrated data needs it.
// Kubernetes does that by itself only once all pods are updated and ready.
func (f *Facts) Pins() (plans []workload.SetPlan) {
	seen := map[*set]bool{}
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

// Return returns the change after which a node's StatefulSet creates pods of an earlier revision; none if it
// does. Kubernetes forgets that revision once every pod is ready with the next, and OnDelete uses only the template.
func (f *Facts) Return(node int, revision string) []workload.SetPlan {
	if unit := f.u.Each[node]; unit.Next == revision || unit.Current == revision && unit.Override == "" || control.Disabled("restore-template") {
		return nil
	}
	return []workload.SetPlan{{Node: node, Base: revision, Strategy: workload.Pin}}
}
