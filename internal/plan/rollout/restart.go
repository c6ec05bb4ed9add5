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

// This file chooses the revision for the restart of one node, and the revision to roll back to if the node then
// fails. It implements rules 1 to 3 of the package comment.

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

// Target returns the revision that a restart deploys, and the revision for a rollback.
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

// Irreversible reports whether a node's pending pod template was requested without a rollback, as for a change
// that migrates data.
func (f *Facts) Irreversible(node int) bool {
	unit := f.u.Each[node]
	if !unit.Old || control.Disabled("irreversible-change") {
		return false
	}
	// If the record is missing, infer it: other nodes already run the template, and this node's revision is
	// superseded.
	return network.Irreversible(f.n, unit.Template) ||
		slices.Contains(f.n.Status.SupersededRevisions, unit.Revision) && f.u.Shared(node) && f.Base(node) == unit.Template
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

// FailedBefore reports whether any of the nodes has a pending pod template that is recorded as failed.
func (f *Facts) FailedBefore(nodes ...int) bool {
	return slices.ContainsFunc(nodes, func(o int) bool { return f.u.Each[o].Old && network.Failed(f.n, f.u.Each[o].Template) })
}

// Change returns the revisions to record as failed if a node fails with a revision. They include the pending
// templates of the other StatefulSets, which usually have the same edit. Another template in the node's own
// StatefulSet is a different edit. The failure of a follower (a node without a stake) never marks a validator's
// template.
func (f *Facts) Change(node int, revision string) []string {
	revisions := []string{revision}
	for _, o := range f.u.AskedNodes() {
		unproven := f.u.Each[o].Old || f.unprovenWith(o, revision)
		failsWithNode := roster.IsFollower(o) || !roster.IsFollower(node)
		otherSet := f.u.Set == nil || !f.u.SameSet(o, node)
		if o != node && unproven &&
			failsWithNode && otherSet {
			revisions = append(revisions, f.u.Each[o].Template)
		}
	}
	return revisions
}

// unprovenWith reports whether a node got its pod template in the same change as a revision, and that change is
// not verified yet. This happens to a jailed validator, which restarts first but cannot sign.
func (f *Facts) unprovenWith(node int, revision string) bool {
	r, template := network.RolloutOf(f.n, revision), f.u.Each[node].Template
	return r != nil && r.State == v1alpha1.RolloutAccepted &&
		template != revision && slices.Contains(r.Revisions, template)
}
