package network

import (
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Transition returns a copy of a validator's pending transition; nil if there is none.
func Transition(n *v1alpha1.ValidatorNetwork, ordinal int) *v1alpha1.Transition {
	if e := Entry(n, ordinal); e != nil {
		return e.Transition.DeepCopy()
	}
	return nil
}

// InTransition returns the validators with a pending transition.
func InTransition(n *v1alpha1.ValidatorNetwork) (ordinals roster.Ordinals) {
	for _, e := range n.Status.Roster {
		if e.Transition != nil {
			ordinals = append(ordinals, int(e.Ordinal))
		}
	}
	return ordinals
}

// SetTransition records a validator's transition, or removes it when t is nil.
func SetTransition(n *v1alpha1.ValidatorNetwork, ordinal int, t *v1alpha1.Transition) {
	if t = t.DeepCopy(); t != nil {
		t.Stalled = clip(t.Stalled)
	}
	Ensure(n, ordinal).Transition = t
}

// CompleteTransition removes a proven transition and records its result.
func CompleteTransition(n *v1alpha1.ValidatorNetwork, ordinal int) {
	e := Entry(n, ordinal)
	if e == nil || e.Transition == nil {
		return
	}
	if e.Transition.ToKey != "" {
		e.RemoteSigner = e.Transition.RemoteSigner
	}
	e.Transition = nil
}

// stalledTransitions joins the reasons of the transitions that wait for a user.
func stalledTransitions(n *v1alpha1.ValidatorNetwork) string {
	var all []string
	for _, e := range n.Status.Roster {
		if e.Transition != nil && e.Transition.Stalled != "" {
			all = append(all, e.Transition.Stalled)
		}
	}
	return clip(strings.Join(slices.Compact(all), "; "))
}

// maxFailedRevisions is the CRD's limit.
const maxFailedRevisions = 32

// NoteFailedRevisions records revisions with which a validator did not sign.
func NoteFailedRevisions(n *v1alpha1.ValidatorNetwork, revisions ...string) {
	for _, revision := range slices.Backward(revisions) {
		ForgetFailedRevision(n, revision)
		n.Status.FailedRevisions = slices.Insert(n.Status.FailedRevisions, 0, revision)
	}
	n.Status.FailedRevisions = n.Status.FailedRevisions[:min(len(n.Status.FailedRevisions), maxFailedRevisions)]
}

// ForgetFailedRevision removes a revision from the failed ones.
func ForgetFailedRevision(n *v1alpha1.ValidatorNetwork, revision string) {
	n.Status.FailedRevisions = slices.DeleteFunc(n.Status.FailedRevisions, func(r string) bool { return r == revision })
}
