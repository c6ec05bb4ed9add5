package network

import (
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// This file maintains status.rollouts. Each record tracks one change of the pod templates, and lists the template
// revisions that the change produced. A change produces several revisions if the validators have separate workloads. A
// revision is in at most one record.
//
// A record's state is Accepted when the change is requested. It becomes Proven when a validator signs blocks with the
// new template, or Failed when a validator does not.

// maxRollouts is the CRD's limit for status.rollouts.
const maxRollouts = 1000

// RolloutOf returns the record that lists the given revision, or nil.
func RolloutOf(n *v1alpha1.ValidatorNetwork, revision string) *v1alpha1.Rollout {
	for i, rollout := range n.Status.Rollouts {
		if _, found := slices.BinarySearch(rollout.Revisions, revision); found {
			return &n.Status.Rollouts[i]
		}
	}
	return nil
}

// IsRevisionFailed reports whether a revision belongs to a failed change: a validator was restarted with it, and did
// not sign.
func IsRevisionFailed(n *v1alpha1.ValidatorNetwork, revision string) bool {
	rollout := RolloutOf(n, revision)
	return rollout != nil && rollout.State == v1alpha1.RolloutFailed || slices.Contains(n.Status.FailedRevisions, revision)
}

// IsRevisionIrreversible reports whether a revision belongs to a change for which the user has disabled the rollback.
func IsRevisionIrreversible(n *v1alpha1.ValidatorNetwork, revision string) bool {
	rollout := RolloutOf(n, revision)
	return rollout != nil && rollout.Irreversible
}

// AcceptRollout records the request for a change. A failed change stays failed until a validator signs with
// it.
func AcceptRollout(n *v1alpha1.ValidatorNetwork, revisions []string, irreversible bool) {
	editRollouts(n, revisions, func(r *v1alpha1.Rollout) { r.Irreversible = r.Irreversible || irreversible })
}

// FailRollout marks the revisions of a change as failed, because a validator did not sign after its restart. The first
// argument in revisions must be the revision that this validator ran.
func FailRollout(n *v1alpha1.ValidatorNetwork, revisions ...string) {
	editRollouts(n, revisions, func(r *v1alpha1.Rollout) { r.State = v1alpha1.RolloutFailed })
	// The record in status.rollouts is pruned after the rollback. status.failedRevisions stays, so that the failed
	// template is recognized if it is applied again.
	for _, revision := range slices.Backward(revisions) {
		n.Status.FailedRevisions = withNewest(n.Status.FailedRevisions, revision)
	}
}

// MarkRevisionProven records that a member of the consensus set signs with a new revision.
func MarkRevisionProven(n *v1alpha1.ValidatorNetwork, revision string) {
	n.Status.FailedRevisions = withoutRevision(n.Status.FailedRevisions, revision)
	if r := RolloutOf(n, revision); r != nil {
		r.State = v1alpha1.RolloutProven
	}
}

// MarkRevisionProvenOnFollower records that a follower works with a new revision. If the same change has also produced
// revisions for validators, those stay unproven.
func MarkRevisionProvenOnFollower(n *v1alpha1.ValidatorNetwork, revision string) {
	editRollouts(n, []string{revision}, func(r *v1alpha1.Rollout) { r.State = v1alpha1.RolloutProven })
	MarkRevisionProven(n, revision)
}

// editRollouts applies edit to the given revisions, and to no others. If edit changes a record that also lists other
// revisions, the record is split in two. The revisions without a record get a new record.
func editRollouts(n *v1alpha1.ValidatorNetwork, revisions []string, edit func(*v1alpha1.Rollout)) {
	chosen := sets.New(revisions...).Delete("")
	var rollouts []v1alpha1.Rollout
	for _, r := range n.Status.Rollouts {
		inRecord, edited := sets.New(r.Revisions...), r
		edit(&edited)
		if edited.State != r.State || edited.Irreversible != r.Irreversible {
			edited.Revisions, r.Revisions = sets.List(inRecord.Intersection(chosen)), sets.List(inRecord.Difference(chosen))
			rollouts = append(rollouts, edited)
		}
		chosen.Delete(inRecord.UnsortedList()...)
		rollouts = append(rollouts, r)
	}
	added := v1alpha1.Rollout{Revisions: sets.List(chosen), State: v1alpha1.RolloutAccepted}
	edit(&added)
	rollouts = slices.DeleteFunc(slices.Insert(rollouts, 0, added), func(r v1alpha1.Rollout) bool { return len(r.Revisions) == 0 })
	n.Status.Rollouts = rollouts[:min(len(rollouts), maxRollouts)]
}

// pruneRollouts drops the revisions that no pod or template has, and the proven changes that have reached every pod. It
// does nothing unless all workloads could be read.
func pruneRollouts(n *v1alpha1.ValidatorNetwork, workloads *workload.NodeStates) {
	if len(n.Status.Rollouts) == 0 || workloads.HasUnobservedChange() || len(workloads.UnreadableNodes()) > 0 {
		return
	}
	used, inProgress := sets.New[string](), sets.New[string]()
	for ordinal, state := range workloads.ByOrdinal {
		used.Insert(state.PodRevision, state.TemplateRevision)
		podMissing := state.ExpectsPod && state.Pod == nil
		if state.IsOutdated || podMissing || TransitionOf(n, ordinal) != nil {
			inProgress.Insert(state.PodRevision, state.TemplateRevision)
		}
	}
	var kept []v1alpha1.Rollout
	for _, rollout := range n.Status.Rollouts {
		rollout.Revisions = slices.DeleteFunc(rollout.Revisions, func(revision string) bool { return !used.Has(revision) })
		if len(rollout.Revisions) > 0 && (rollout.State != v1alpha1.RolloutProven || inProgress.HasAny(rollout.Revisions...)) {
			kept = append(kept, rollout)
		}
	}
	n.Status.Rollouts = kept
}
