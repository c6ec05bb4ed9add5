package rollout

import (
	"cmp"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file chooses the revision for the restart of one node, and the revision to roll back to if the node then fails
// to sign.
//
// A node's proven revision is the revision with which it last worked, and is the usual rollback target. The base
// revision is the revision that suits all nodes of a StatefulSet best.
//
// A rollback must not cross a chain upgrade or a data migration. If the binary of revision B migrates the database,
// the earlier revision A may be unable to open it. A is then called superseded.

// RestartRequest is what an operation asks of a restart. The zero value keeps the pod's revision.
type RestartRequest struct {
	// DeploysTemplate gives the pod the current pod template.
	DeploysTemplate bool
	// NoRollback makes the node keep its new revision even if it fails with that revision.
	NoRollback bool
}

// RestartTarget is the revision that a restart gives a node.
type RestartTarget struct {
	ToRevision string
	// FromRevision is the revision that the node leaves. The node is rolled back to it after a failure, unless
	// NoRollback is true.
	FromRevision string
	NoRollback   bool
}

// RestartTarget returns the revision that a restart deploys, and the revision for a rollback.
func (f *Planner) RestartTarget(node int, request RestartRequest) RestartTarget {
	state := f.states.ByOrdinal[node]
	switch {
	case state.Pod == nil:
		return RestartTarget{ToRevision: state.NextPodRevision, FromRevision: state.NextPodRevision, NoRollback: request.NoRollback}
	case !state.IsOutdated || !request.DeploysTemplate && !guardswitch.DisabledByTest("keep-revision"):
		return RestartTarget{ToRevision: state.PodRevision, FromRevision: state.PodRevision, NoRollback: request.NoRollback}
	case request.NoRollback || f.IsIrreversible(node):
		return RestartTarget{ToRevision: state.TemplateRevision, FromRevision: state.PodRevision, NoRollback: true}
	}
	return RestartTarget{ToRevision: state.TemplateRevision, FromRevision: f.rollbackRevision(node)}
}

// IsIrreversible reports whether a node's pending pod template was requested without a rollback, as for a change
// that migrates data.
func (f *Planner) IsIrreversible(node int) bool {
	state := f.states.ByOrdinal[node]
	if !state.IsOutdated || guardswitch.DisabledByTest("irreversible-change") {
		return false
	}
	// The status may lack a record of that request. The request is then inferred from the shared StatefulSet: the
	// revision of this node's pod is superseded, and the template has become the base revision because other nodes run
	// it.
	return network.IsRevisionIrreversible(f.vnet, state.TemplateRevision) ||
		slices.Contains(f.vnet.Status.SupersededRevisions, state.PodRevision) &&
			f.states.SharesStatefulSet(node) && f.BaseRevision(node) == state.TemplateRevision
}

// rollbackRevision returns the revision to which a node returns if its pod template fails. The revision must suit the
// other nodes of the StatefulSet too, because after a rollback any lost pod can be recreated from it.
func (f *Planner) rollbackRevision(node int) string {
	state, proven, pending := f.states.ByOrdinal[node], f.ProvenRevision(node), network.TransitionOf(f.vnet, node)
	// The node must not go back further than its pod's current revision if that revision may have migrated its data. The
	// same applies if an unfinished change without a rollback, such as a stalled upgrade or recovery, has deployed it.
	mustNotUndoPodRevision := f.mayHaveMigrated(node) || pending != nil && pending.NoRollback
	entry, crashes, sharesSet := network.RosterEntryOf(f.vnet, node), workload.IsCrashLooping(state.Pod), f.states.SharesStatefulSet(node)
	isDownWithoutPower := entry != nil && entry.Power == 0 && !workload.IsReady(state.Pod)
	switch {
	case crashes && f.hasFailedMigration(node): // the only revision that it may return to has never worked
		return state.TemplateRevision
	case mustNotUndoPodRevision && !f.isSuperseded(node, state.PodRevision):
		return state.PodRevision
	case f.isSuperseded(node, proven), (crashes || isDownWithoutPower) && sharesSet && f.decisionFor(node).baseWorks:
		return f.BaseRevision(node)
	case !sharesSet && (crashes && isDownWithoutPower && f.recordedRevision(node) == "" || f.leavesPrematureImage(node)):
		// No revision is known to work, so the node keeps the template. It has no voting power, so a rollback would not
		// save it from missing blocks. And a later resync (a replacement of its chain data) would fail with the pod's
		// revision.
		return state.TemplateRevision
	case crashes && !sharesSet:
		return cmp.Or(f.recordedRevision(node), proven)
	}
	return proven
}

// hasFailedMigration reports whether a node cannot start with a revision that was rolled without a rollback, and with which no node has worked.
func (f *Planner) hasFailedMigration(node int) bool {
	hasWorked := slices.Contains(slices.Collect(maps.Values(f.vnet.Status.ProvenRevisions)), f.states.ByOrdinal[node].PodRevision)
	return f.mayHaveMigrated(node) && !hasWorked && !f.revisionCanStart(node)
}

// leavesPrematureImage reports whether the pod template replaces the image of a future upgrade on a validator without
// voting power. The image is not premature if a member of the consensus set runs it too.
func (f *Planner) leavesPrematureImage(node int) bool {
	imageOf := func(ordinal int) string { return workload.NodeContainer(f.states.ByOrdinal[ordinal].Pod).Image }
	entry, image := network.RosterEntryOf(f.vnet, node), imageOf(node)
	if entry == nil || entry.Power > 0 || image == f.states.ByOrdinal[node].TemplateImage {
		return false
	}
	return slices.ContainsFunc(FutureUpgrades(f.vnet), func(e v1alpha1.UpgradeSpec) bool { return e.Image == image }) &&
		!slices.ContainsFunc(f.vnet.Status.Roster, func(e v1alpha1.RosterEntry) bool { return e.Power > 0 && imageOf(int(e.Ordinal)) == image })
}

// MayRollBackTo reports whether a node may be rolled back to a revision now. A rollback rewrites the pod template, so
// the other pods can get that revision too. If that revision is itself recorded as failed, a node without voting power
// is not rolled back, because it is not worth the risk to the other pods.
func (f *Planner) MayRollBackTo(node int, revision string) bool {
	entry := network.RosterEntryOf(f.vnet, node)
	notWorthRisk := (entry == nil || entry.Power == 0) && network.IsRevisionFailed(f.vnet, revision)
	return !notWorthRisk && f.UpgradeBlockingRollback(node, revision) == nil && !f.isSuperseded(node, revision)
}

// UpgradeBlockingRollback returns the chain upgrade that forbids rolling a node back to a revision, because the
// revision has the binary from before that upgrade. It returns nil if there is no such upgrade.
//
// There is one exception: a node whose pod has not received the upgrade either may be rolled back, if it has its own
// StatefulSet. In a shared StatefulSet, the rollback would also give the old binary to any upgraded node that loses
// its pod.
func (f *Planner) UpgradeBlockingRollback(node int, revision string) *v1alpha1.UpgradeStatus {
	upgrade := UpgradeThatOutdates(f.vnet, revision, "")
	if !f.states.SharesStatefulSet(node) && UpgradeThatOutdatesPod(f.vnet, f.states.ByOrdinal[node]) == upgrade &&
		!guardswitch.DisabledByTest("rollback-below-an-upgrade") {
		return nil
	}
	return upgrade
}

// HasFailedTemplate reports whether any of the nodes has a pending pod template that is recorded as failed.
func (f *Planner) HasFailedTemplate(nodes ...int) bool {
	return slices.ContainsFunc(nodes, func(ordinal int) bool {
		return f.states.ByOrdinal[ordinal].IsOutdated && network.IsRevisionFailed(f.vnet, f.states.ByOrdinal[ordinal].TemplateRevision)
	})
}

// RevisionsOfSameChange returns the revisions to record as failed if a node fails with the given revision.
//
// They include the pending templates of the other StatefulSets, which usually have the same edit. They do not include a
// newer template in the node's own StatefulSet, which is a different edit. The failure of a follower never marks a
// validator's template.
func (f *Planner) RevisionsOfSameChange(node int, revision string) []string {
	revisions := []string{revision}
	for _, ordinal := range f.states.ExpectedNodes() {
		unproven := f.states.ByOrdinal[ordinal].IsOutdated || f.isInSameUnverifiedChange(ordinal, revision)
		failsWithNode := roster.IsFollower(ordinal) || !roster.IsFollower(node)
		otherSet := f.states.SharedStatefulSet == nil || !f.states.InSameStatefulSet(ordinal, node)
		if ordinal != node && unproven &&
			failsWithNode && otherSet {
			revisions = append(revisions, f.states.ByOrdinal[ordinal].TemplateRevision)
		}
	}
	return revisions
}

// isInSameUnverifiedChange reports whether a node's pod template belongs to the same rolling restart as the given revision of
// another StatefulSet, and no validator has signed with that change yet.
//
// Suppose that a jailed validator restarts first. Its pod is now up to date, but has proven nothing, because a jailed
// validator does not sign. If the next validator fails, the jailed validator's template must count as failed too.
func (f *Planner) isInSameUnverifiedChange(node int, revision string) bool {
	record, template := network.RolloutOf(f.vnet, revision), f.states.ByOrdinal[node].TemplateRevision
	return record != nil && record.State == v1alpha1.RolloutAccepted &&
		template != revision && slices.Contains(record.Revisions, template)
}
