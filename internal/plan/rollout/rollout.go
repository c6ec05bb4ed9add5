// Package rollout decides which revision of its pod template each node must run, now and if its pod is lost. It
// performs no I/O, so runs, dry runs and reconcile reach the same decision. workload.Apply writes the result.
//
// A node's proven revision is the one with which it last worked. docs/development/spec/restarts.md explains the
// rules:
//
//  1. A node keeps its proven revision until the new pod template is requested for it.
//  2. Any other revision is on trial: if the node fails with it, the node returns to its proven revision.
//  3. No rollback crosses an upgrade or an irreversible change. A failed change needs a new request.
//  4. A StatefulSet gives every lost pod the same revision. If a node has migrated its data, that node's
//     revision is chosen. Otherwise the revision with the most voting power is chosen.
//  5. An upgrade or a recovery adds its image to the chosen revision, once the node has halted.
package rollout

import (
	"cmp"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// Facts holds a network's status and workloads at one moment. It is not safe for concurrent use.
type Facts struct {
	n    *v1alpha1.ValidatorNetwork
	u    *workload.Units
	sets map[int]*setDecision // by node
}

// Of returns the facts for a decision.
func Of(n *v1alpha1.ValidatorNetwork, u *workload.Units) *Facts {
	return &Facts{n: n, u: u, sets: map[int]*setDecision{}}
}

// Proven returns the revision with which a node last worked; empty if it has neither a pod nor a record.
//
// The record in the status may be missing or outdated, because another tool may have replaced the pod since the
// last reconciliation. So the pod's own revision is used, unless the node's transition (its unfinished change) or
// status.rollouts shows that the revision is on trial. No other function infers a missing record.
func (f *Facts) Proven(node int) string {
	unit, t := f.u.Each[node], network.Transition(f.n, node)
	switch {
	case t == nil, t.FromRevision == "":
	case transition.Of(t).Returns:
		return t.ToRevision
	case deployed(t, unit) && PodPredates(f.n, unit) == nil:
		return unit.Revision
	case t.FromRevision != unit.Revision:
		return t.FromRevision
	}
	if unit.Revision == "" || network.RolloutOf(f.n, unit.Revision) != nil || network.Failed(f.n, unit.Revision) {
		return cmp.Or(f.recorded(node), unit.Revision)
	}
	return unit.Revision
}

// deployed reports whether a transition without a trial has replaced a pod.
func deployed(t *v1alpha1.Transition, unit workload.Unit) bool {
	withoutTrial := transition.Of(t).AtHalt || transition.Of(t).ReplacesData && t.NoRollback
	return withoutTrial && unit.Pod != nil && string(unit.Pod.UID) != t.Pod
}

// recorded returns a node's entry of status.provenRevisions, unless its pod has passed an upgrade since.
func (f *Facts) recorded(node int) string {
	revision := f.n.Status.ProvenRevisions[f.u.Order.Name(node)]
	if upgrade := Predates(f.n, revision, ""); upgrade != nil && upgrade != PodPredates(f.n, f.u.Each[node]) {
		return ""
	}
	return revision
}

// migrated reports whether a node's pod has a revision that may have migrated its data.
func (f *Facts) migrated(node int) bool {
	revision, t := f.u.Each[node].Revision, network.Transition(f.n, node)
	return network.Irreversible(f.n, revision) || network.Migrates(t) && t.ToRevision == revision
}

// Needs returns the revision that a node keeps if its trial ends now. That is the proven revision, unless an
// irreversible one has started. An irreversible revision that fails is not imposed on the other nodes of a shared
// StatefulSet.
func (f *Facts) Needs(node int) string {
	if f.migrated(node) &&
		(!f.u.Shared(node) || f.starts(node) && !control.Disabled("migration-before-a-halt")) {
		return f.u.Each[node].Revision
	}
	return f.Proven(node)
}

// starts reports whether a node's revision can start. That is true if the node runs, has exited for an upgrade, or
// exits in the same way as nodes with another revision.
func (f *Facts) starts(node int) bool {
	unit := f.u.Each[node]
	exit := workload.LastExit(unit.Pod)
	if exit == nil || workload.Ready(unit.Pod) {
		return workload.NodeStatus(unit.Pod).State.Running != nil
	}
	for _, other := range f.u.Each {
		if other.Revision == unit.Revision || workload.Ready(other.Pod) {
			continue
		}
		if sameCause(exit, workload.LastExit(other.Pod)) && !network.Failed(f.n, unit.Revision) {
			return true
		}
	}
	return nodelog.Last(exit.Message, nodelog.UpgradeNeeded, nodelog.HaltReached).Kind != nodelog.None
}

// sameCause reports whether two containers seem to have exited for the same cause. Exit code 1 without a message
// never matches, because any invalid setting produces it.
func sameCause(a, b *corev1.ContainerStateTerminated) bool {
	return b != nil && a.ExitCode == b.ExitCode &&
		(a.Message != "" || a.ExitCode != 1) &&
		nodelog.CrashCause(a.Message) == nodelog.CrashCause(b.Message)
}

// setDecision is the decision for one StatefulSet.
type setDecision struct {
	nodes      roster.Ordinals
	base       string
	superseded []string // the revisions that may not open the data of one of its nodes
}

// Base returns the revision that suits all nodes of a node's StatefulSet best; empty if none has a revision.
func (f *Facts) Base(node int) string { return f.setOf(node).base }

// superseded reports whether a revision may be unable to open the migrated data of another node in the
// StatefulSet.
func (f *Facts) superseded(node int, revision string) bool {
	s := f.setOf(node)
	return f.u.Shared(node) && revision != s.base &&
		slices.Contains(s.superseded, revision) && !control.Disabled("irreversible-change")
}

func (f *Facts) setOf(node int) *setDecision {
	if s := f.sets[node]; s != nil {
		return s
	}
	s := &setDecision{nodes: roster.Ordinals{node}, superseded: slices.Clip(f.n.Status.SupersededRevisions)}
	if f.u.Shared(node) {
		s.nodes = slices.DeleteFunc(slices.Sorted(maps.Keys(f.u.Each)), func(o int) bool { return !f.u.SameSet(o, node) })
	}
	f.choose(s)
	for _, o := range append(slices.Clip(s.nodes), node) {
		f.sets[o] = s
	}
	return s
}

// candidate is a revision that some nodes of a StatefulSet need.
type candidate struct {
	upgraded, works, pending bool
	power, nodes             int64
}

// choose sets the base of a StatefulSet by rule 4.
func (f *Facts) choose(s *setDecision) {
	candidates := map[string]candidate{}
	for _, o := range s.nodes {
		unit, revision, e := f.u.Each[o], f.Needs(o), network.Entry(f.n, o)
		if revision == "" || !unit.Asked && unit.Pod == nil {
			continue
		}
		c, proven := candidates[revision], f.Proven(o)
		if proven != revision {
			s.superseded = append(s.superseded, proven)
		}
		c.nodes++
		if e != nil {
			c.power += e.Power
		}
		// A change can fail for another cause than its revision.
		hasWorked := proven != revision ||
			f.recorded(o) == revision || e != nil && e.Signing
		c.works = c.works || !network.Failed(f.n, revision) || hasWorked
		c.upgraded, c.pending = Predates(f.n, revision, "") == nil && PodPredates(f.n, unit) == nil, revision == unit.Template
		candidates[revision] = c
	}
	var best []int64
	for _, revision := range slices.Sorted(maps.Keys(candidates)) {
		c, opensData := candidates[revision], !slices.Contains(s.superseded, revision) || control.Disabled("migration-of-a-failed-roll")
		rank := []int64{
			score(c.upgraded),
			score(c.works),
			score(opensData),
			score(!network.Failed(f.n, revision)),
			c.power,
			c.nodes,
			score(!c.pending),
		}
		if slices.Compare(rank, best) > 0 {
			s.base, best = revision, rank
		}
	}
}

func score(b bool) int64 {
	if b {
		return 1
	}
	return 0
}
