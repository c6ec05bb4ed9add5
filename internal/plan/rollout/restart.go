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

// This file chooses the revision for the restart of one node, and the revision to roll back to if the node then fails
// to sign.
//
// A node's proven revision is the revision with which it last worked, and is the usual rollback target. A rollback must
// not cross a chain upgrade or a data migration. A revision is superseded if it may be unable to open data that a later
// revision has migrated.

// RestartRequest is what an operation asks of a restart. The zero value keeps the pod's revision.
type Request struct {
	// DeploysTemplate gives the pod the current pod template. NoRollback keeps that template even if the node fails
	// with it.
	Fresh, NoRollback bool
}

// RestartTarget is the revision that a restart gives a node.
type Target struct {
	Run string
	// FromRevision is the revision that the node leaves. The node is rolled back to it after a failure, unless
	// NoRollback is true.
	From       string
	NoRollback bool
}

// RestartTarget returns the revision that a restart deploys, and the revision for a rollback.
func (f *Facts) Target(node int, request Request) Target {
	state := f.u.Each[node]
	switch {
	case state.Pod == nil:
		return Target{Run: state.Next, From: state.Next, NoRollback: request.NoRollback}
	case !state.Old || !request.Fresh && !control.Disabled("keep-revision"):
		return Target{Run: state.Revision, From: state.Revision, NoRollback: request.NoRollback}
	case request.NoRollback || f.Irreversible(node):
		return Target{Run: state.Template, From: state.Revision, NoRollback: true}
	}
	return Target{Run: state.Template, From: f.fallback(node)}
}

// IsIrreversible reports whether a node's pending pod template was requested without a rollback, as for a change
// that migrates data.
func (f *Facts) Irreversible(node int) bool {
	state := f.u.Each[node]
	if !state.Old || control.Disabled("irreversible-change") {
		return false
	}
	// If the status has no record of that request, infer it: other nodes already run the template, and this node's
	// revision is superseded.
	return network.Irreversible(f.n, state.Template) ||
		slices.Contains(f.n.Status.SupersededRevisions, state.Revision) && f.u.Shared(node) && f.Base(node) == state.Template
}

// rollbackRevision returns the revision to which a node returns if its pod template fails. A rollback may give that
// revision to every lost pod of the StatefulSet.
func (f *Facts) fallback(node int) string {
	state, proven, pending := f.u.Each[node], f.Proven(node), network.Transition(f.n, node)
	cannotGoBack := f.migrated(node) || pending != nil && pending.NoRollback // such as a recovery or an upgrade that has stalled
	switch crashes := workload.CrashLooping(state.Pod); {
	case cannotGoBack && !f.superseded(node, state.Revision):
		return state.Revision
	case f.superseded(node, proven), crashes && f.u.Shared(node) && !network.Failed(f.n, f.Base(node)):
		return f.Base(node)
	case crashes && !f.u.Shared(node):
		return cmp.Or(f.recorded(node), proven)
	}
	return proven
}

// MayRollBackTo reports whether a node may be rolled back to a revision now. A rollback rewrites the pod template, so
// the other pods may get that revision too. If the revision has also failed, that risk is not taken for a node without
// voting power.
func (f *Facts) MayReturn(node int, revision string) bool {
	entry := network.Entry(f.n, node)
	notWorthRisk := (entry == nil || entry.Power == 0) && network.Failed(f.n, revision)
	return !notWorthRisk && f.Crosses(node, revision) == nil && !f.superseded(node, revision)
}

// UpgradeBlockingRollback returns the upgrade that forbids rolling a node back to a revision, or nil. A node that is
// still below the upgrade's height may return to the previous binary. That exception does not apply in a shared
// StatefulSet, which would give that binary to every lost pod.
func (f *Facts) Crosses(node int, revision string) *v1alpha1.UpgradeStatus {
	upgrade := Predates(f.n, revision, "")
	if !f.u.Shared(node) && PodPredates(f.n, f.u.Each[node]) == upgrade && !control.Disabled("rollback-below-an-upgrade") {
		return nil
	}
	return upgrade
}

// HasFailedTemplate reports whether any of the nodes has a pending pod template that is recorded as failed.
func (f *Facts) FailedBefore(nodes ...int) bool {
	return slices.ContainsFunc(nodes, func(ordinal int) bool {
		return f.u.Each[ordinal].Old && network.Failed(f.n, f.u.Each[ordinal].Template)
	})
}

// RevisionsOfSameChange returns the revisions to record as failed if a node fails with the given revision.
//
// They include the pending templates of the other StatefulSets, which usually have the same edit. They do not include a
// newer template in the node's own StatefulSet, which is a different edit. The failure of a follower (a non-validator
// node) never marks a validator's template.
func (f *Facts) Change(node int, revision string) []string {
	revisions := []string{revision}
	for _, ordinal := range f.u.AskedNodes() {
		unproven := f.u.Each[ordinal].Old || f.unprovenWith(ordinal, revision)
		failsWithNode := roster.IsFollower(ordinal) || !roster.IsFollower(node)
		otherSet := f.u.Set == nil || !f.u.SameSet(ordinal, node)
		if ordinal != node && unproven &&
			failsWithNode && otherSet {
			revisions = append(revisions, f.u.Each[ordinal].Template)
		}
	}
	return revisions
}

// isUnverifiedWith reports whether a node got its pod template in the same change as the given revision, and that
// change is not verified yet. This happens to a jailed validator, which restarts first but cannot sign.
func (f *Facts) unprovenWith(node int, revision string) bool {
	record, template := network.RolloutOf(f.n, revision), f.u.Each[node].Template
	return record != nil && record.State == v1alpha1.RolloutAccepted &&
		template != revision && slices.Contains(record.Revisions, template)
}
