package network

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// maxRevisions is the CRD's limit for each list of revisions.
const maxRevisions = 32

// NoteFailedRevisions records revisions with which a validator did not sign.
func NoteFailedRevisions(n *v1alpha1.ValidatorNetwork, revisions ...string) {
	for _, revision := range slices.Backward(revisions) {
		n.Status.FailedRevisions = withNewest(n.Status.FailedRevisions, revision)
	}
}

// NoteProvenRevision records that a validator signs with the new revision of a restart.
func NoteProvenRevision(n *v1alpha1.ValidatorNetwork, t *v1alpha1.Transition) {
	n.Status.FailedRevisions = withoutRevision(n.Status.FailedRevisions, t.ToRevision)
	n.Status.SupersededRevisions = withoutRevision(n.Status.SupersededRevisions, t.ToRevision)
	if t.NoRollback {
		n.Status.SupersededRevisions = withNewest(n.Status.SupersededRevisions, t.FromRevision)
	}
}

func withNewest(revisions []string, revision string) []string {
	revisions = slices.Insert(withoutRevision(revisions, revision), 0, revision)
	return revisions[:min(len(revisions), maxRevisions)]
}

func withoutRevision(revisions []string, revision string) []string {
	return slices.DeleteFunc(revisions, func(r string) bool { return r == revision })
}
