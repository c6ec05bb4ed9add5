package network

import (
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// This file maintains status.rollouts. Each record tracks one change of the pod templates, as the set of
// revisions that it produced. A revision is in at most one record.

// maxRollouts is the CRD's limit for status.rollouts.
const maxRollouts = 1000

// RolloutOf returns the record of the change that has a revision, or nil.
func RolloutOf(n *v1alpha1.ValidatorNetwork, revision string) *v1alpha1.Rollout {
	for i, r := range n.Status.Rollouts {
		if _, found := slices.BinarySearch(r.Revisions, revision); found {
			return &n.Status.Rollouts[i]
		}
	}
	return nil
}

// Failed reports whether a revision belongs to a change with which a validator did not sign.
func Failed(n *v1alpha1.ValidatorNetwork, revision string) bool {
	r := RolloutOf(n, revision)
	return r != nil && r.State == v1alpha1.RolloutFailed || slices.Contains(n.Status.FailedRevisions, revision)
}

// Irreversible reports whether a revision was requested without rollback.
func Irreversible(n *v1alpha1.ValidatorNetwork, revision string) bool {
	r := RolloutOf(n, revision)
	return r != nil && r.Irreversible
}

// AcceptRollout records the request for a change. A failed change stays failed until a validator signs with
// it.
func AcceptRollout(n *v1alpha1.ValidatorNetwork, revisions []string, irreversible bool) {
	editRollouts(n, revisions, func(r *v1alpha1.Rollout) { r.Irreversible = r.Irreversible || irreversible })
}

// FailRollout records revisions with which a validator did not sign. The first one is that validator's.
func FailRollout(n *v1alpha1.ValidatorNetwork, revisions ...string) {
	editRollouts(n, revisions, func(r *v1alpha1.Rollout) { r.State = v1alpha1.RolloutFailed })
	// The list outlasts the record, and so recognizes a template that is applied again after its rollback.
	for _, revision := range slices.Backward(revisions) {
		n.Status.FailedRevisions = withNewest(n.Status.FailedRevisions, revision)
	}
}

// ProveRollout records that a member of the consensus set signs with a new revision.
func ProveRollout(n *v1alpha1.ValidatorNetwork, revision string) {
	n.Status.FailedRevisions = withoutRevision(n.Status.FailedRevisions, revision)
	if r := RolloutOf(n, revision); r != nil {
		r.State = v1alpha1.RolloutProven
	}
}

// ProveOnFollower records that a follower (a non-validator node) works with a new revision. The validators'
// revisions of the same change stay unproven.
func ProveOnFollower(n *v1alpha1.ValidatorNetwork, revision string) {
	editRollouts(n, []string{revision}, func(r *v1alpha1.Rollout) { r.State = v1alpha1.RolloutProven })
	ProveRollout(n, revision)
}

// editRollouts changes the records of exactly these revisions. It splits a record that has others too, and
// adds one for the revisions that have none.
func editRollouts(n *v1alpha1.ValidatorNetwork, revisions []string, edit func(*v1alpha1.Rollout)) {
	chosen := sets.New(revisions...).Delete("")
	var all []v1alpha1.Rollout
	for _, r := range n.Status.Rollouts {
		own, edited := sets.New(r.Revisions...), r
		edit(&edited)
		if edited.State != r.State || edited.Irreversible != r.Irreversible {
			edited.Revisions, r.Revisions = sets.List(own.Intersection(chosen)), sets.List(own.Difference(chosen))
			all = append(all, edited)
		}
		chosen.Delete(own.UnsortedList()...)
		all = append(all, r)
	}
	added := v1alpha1.Rollout{Revisions: sets.List(chosen), State: v1alpha1.RolloutAccepted}
	edit(&added)
	all = slices.DeleteFunc(slices.Insert(all, 0, added), func(r v1alpha1.Rollout) bool { return len(r.Revisions) == 0 })
	n.Status.Rollouts = all[:min(len(all), maxRollouts)]
}

// pruneRollouts drops the revisions that no pod or template has, and the proven changes that have reached
// every pod.
func pruneRollouts(n *v1alpha1.ValidatorNetwork, u *workload.Units) {
	if len(n.Status.Rollouts) == 0 || u.Unobserved() || len(u.Unknown()) > 0 {
		return
	}
	used, open := sets.New[string](), sets.New[string]()
	for o, unit := range u.Each {
		used.Insert(unit.Revision, unit.Template)
		podMissing := unit.Asked && unit.Pod == nil
		if unit.Old || podMissing || Transition(n, o) != nil {
			open.Insert(unit.Revision, unit.Template)
		}
	}
	var kept []v1alpha1.Rollout
	for _, r := range n.Status.Rollouts {
		r.Revisions = slices.DeleteFunc(r.Revisions, func(revision string) bool { return !used.Has(revision) })
		if len(r.Revisions) > 0 && (r.State != v1alpha1.RolloutProven || open.HasAny(r.Revisions...)) {
			kept = append(kept, r)
		}
	}
	n.Status.Rollouts = kept
}
