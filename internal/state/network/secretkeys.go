package network

import (
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file reports a key mismatch: the consensus key in a validator's Secret differs from the key that the validator
// signs with. A new pod would load the key from the Secret, and would not sign.

// RecordKeyMismatches records the key mismatches in status.roster. observed maps a validator's index (ordinal) to the new
// value of RosterEntry.KeyMismatch, which is empty if the Secret has the right key. It reports whether the status has
// changed.
func RecordKeyMismatches(n *v1alpha1.ValidatorNetwork, observed map[int]string) (changed bool) {
	for ordinal, mismatch := range observed {
		if entry := RosterEntryOf(n, ordinal); entry != nil && entry.KeyMismatch != mismatch {
			entry.KeyMismatch = mismatch
			changed = true
		}
	}
	return changed
}

// SetStalledForKeyMismatches sets the Stalled condition for the given key mismatches, or clears it if there are none. It returns
// whether the condition has changed. Only a user can fix a Secret, and until then no rollback, upgrade or repair can
// replace the pod.
func SetStalledForKeyMismatches(n *v1alpha1.ValidatorNetwork, findings []diag.Finding) (changed bool) {
	var lines []remedy.Advice
	for _, finding := range findings {
		lines = append(lines, remedy.New("%s: %s; %s", finding.Subject(), finding.Message, finding.FullAdvice()))
	}
	return setConditionForReason(n, v1alpha1.ConditionStalled, len(findings) > 0, v1alpha1.ReasonKeyMismatch, remedy.Join("; ", lines...))
}

// ClearStallForKeyMismatch clears a Stalled condition that a failed run has set, so that SetStalledForKeyMismatches can replace it.
// Call it if key mismatches are the only remaining difference from the desired state. The message of the failed run is
// then outdated. It does not mention the Secret, so it would distract the user from the real problem.
func ClearStallForKeyMismatch(n *v1alpha1.ValidatorNetwork) {
	stalled := meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionStalled)
	if stalled != nil && stalled.Status == metav1.ConditionTrue && stalled.Reason != v1alpha1.ReasonKeyMismatch {
		setCondition(n, v1alpha1.ConditionStalled, false, v1alpha1.ReasonKeyMismatch, "only a key differs")
	}
}
