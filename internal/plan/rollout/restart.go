package rollout

import (
	"cmp"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file decides about the restart of one node, by rules 1 to 3.

// Request is what an operation asks of a restart. The zero value keeps the pod's revision.
type Request struct {
	// Fresh deploys the pod template, and NoRollback keeps it after a failure.
	Fresh, NoRollback bool
}

// Target is the revision that a restart gives a node.
type Target struct {
	Run string
	// From is the revision that the node leaves. It is the fallback, unless NoRollback is true.
	From       string
	NoRollback bool
}

// Target decides a restart.
func (f *Facts) Target(node int, r Request) Target {
	unit := f.u.Each[node]
	switch {
	case unit.Pod == nil:
		return Target{unit.Next, unit.Next, r.NoRollback}
	case !unit.Old || !r.Fresh && !control.Disabled("keep-revision"):
		return Target{unit.Revision, unit.Revision, r.NoRollback}
	case r.NoRollback || f.Irreversible(node):
		return Target{unit.Template, unit.Revision, true}
	}
	return Target{unit.Template, f.fallback(node), false}
}

// Irreversible reports whether an earlier request has given up the rollback of a node's pending pod template.
func (f *Facts) Irreversible(node int) bool {
	unit := f.u.Each[node]
	if !unit.Old || control.Disabled("irreversible-change") {
		return false
	}
	// Without the record, the nodes that have migrated show it.
	return network.Irreversible(f.n, unit.Template) || slices.Contains(f.n.Status.SupersededRevisions, unit.Revision) && f.u.Shared(node) && f.Base(node) == unit.Template
}

// fallback returns the revision to which a node returns if its pod template fails. A rollback may give that
// revision to every lost pod of the StatefulSet.
func (f *Facts) fallback(node int) string {
	unit, proven, t := f.u.Each[node], f.Proven(node), network.Transition(f.n, node)
	final := f.migrated(node) || t != nil && t.NoRollback // such as a recovery or an upgrade that has stalled
	switch crashes := workload.CrashLooping(unit.Pod); {
	case final && !f.superseded(node, unit.Revision):
		return unit.Revision
	case f.superseded(node, proven), crashes && f.u.Shared(node) && !network.Failed(f.n, f.Base(node)):
		return f.Base(node)
	case crashes && !f.u.Shared(node):
		return cmp.Or(f.recorded(node), proven)
	}
	return proven
}

// MayReturn reports whether a node may be rolled back to a revision now. Restoring a template that has failed
// as well would expose the other pods to it, which is pointless for a node without voting power.
func (f *Facts) MayReturn(node int, revision string) bool {
	e := network.Entry(f.n, node)
	pointless := (e == nil || e.Power == 0) && network.Failed(f.n, revision)
	return !pointless && f.Crosses(node, revision) == nil && !f.superseded(node, revision)
}

// Crosses returns the upgrade that forbids a node's return to a revision, or nil. A node that is still below
// the height needs the previous binary, but a shared StatefulSet would give that binary to every lost pod.
func (f *Facts) Crosses(node int, revision string) *v1alpha1.UpgradeStatus {
	upgrade := Predates(f.n, revision, "")
	if !f.u.Shared(node) && PodPredates(f.n, f.u.Each[node]) == upgrade && !control.Disabled("rollback-below-an-upgrade") {
		return nil
	}
	return upgrade
}

// FailedBefore reports whether one of the nodes lacks a pod template that has failed.
func (f *Facts) FailedBefore(nodes ...int) bool {
	return slices.ContainsFunc(nodes, func(o int) bool { return f.u.Each[o].Old && network.Failed(f.n, f.u.Each[o].Template) })
}

// Change returns the revisions that fail together with a node's: the pending templates of the other
// StatefulSets usually have the same edit. Another template in its own StatefulSet is a different edit,
// and a follower's failure holds up no validator.
func (f *Facts) Change(node int, revision string) []string {
	revisions := []string{revision}
	for _, o := range f.u.AskedNodes() {
		unproven := f.u.Each[o].Old || f.unprovenWith(o, revision)
		if o != node && unproven && (roster.IsFollower(o) || !roster.IsFollower(node)) && (f.u.Set == nil || !f.u.SameSet(o, node)) {
			revisions = append(revisions, f.u.Each[o].Template)
		}
	}
	return revisions
}

// unprovenWith reports whether a node has got its pod template in the same change as a revision, and has not proven that change.
// A jailed validator restarts first, but cannot sign.
func (f *Facts) unprovenWith(node int, revision string) bool {
	r, template := network.RolloutOf(f.n, revision), f.u.Each[node].Template
	return r != nil && r.State == v1alpha1.RolloutAccepted && template != revision && slices.Contains(r.Revisions, template)
}
