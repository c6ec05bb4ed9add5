package network

import (
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// NoteSecretKeys records what the validators' Secrets hold, and reports whether that has changed.
func NoteSecretKeys(n *v1alpha1.ValidatorNetwork, observed map[int]string) (changed bool) {
	for ordinal, key := range observed {
		if e := Entry(n, ordinal); e != nil && e.KeyMismatch != key {
			e.KeyMismatch = key
			changed = true
		}
	}
	return changed
}

// SetKeyMismatch reports in the Stalled condition that Secrets hold other keys than their validators use. It
// returns whether the condition has changed. Only a user can fix a Secret, and until then no rollback, upgrade
// or repair can replace the pod.
func SetKeyMismatch(n *v1alpha1.ValidatorNetwork, findings []census.Finding) (changed bool) {
	var lines []remedy.Advice
	for _, f := range findings {
		lines = append(lines, remedy.New("%s: %s; %s", f.Node, f.Message, f.Next()))
	}
	return setUnlessTaken(n, v1alpha1.ConditionStalled, len(findings) > 0, v1alpha1.ReasonKeyMismatch, remedy.Join("; ", lines...))
}

// SupersedeFailure ends the stall of a failed run, so that SetKeyMismatch can replace it. It is for a network whose
// only drift is a key: without that drift the stall would end too, and its advice does not mention the Secret.
func SupersedeFailure(n *v1alpha1.ValidatorNetwork) {
	c := meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionStalled)
	if c != nil && c.Status == metav1.ConditionTrue && c.Reason != v1alpha1.ReasonKeyMismatch {
		condition(n, v1alpha1.ConditionStalled, false, v1alpha1.ReasonKeyMismatch, "only a key differs")
	}
}
