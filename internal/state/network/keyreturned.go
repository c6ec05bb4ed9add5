package network

import (
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// KeyReturned returns the message of the condition KeyReturned; empty unless that condition is true.
func KeyReturned(n *v1alpha1.ValidatorNetwork) string {
	if c := meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionKeyReturned); c != nil && c.Status == metav1.ConditionTrue {
		return c.Message
	}
	return ""
}

// SetKeyReturned sets that condition and Ready, and reports whether they have changed. An empty message
// clears the condition; Ready then needs a census.
func SetKeyReturned(n *v1alpha1.ValidatorNetwork, message string) (changed bool) {
	if message = clip(message); message == KeyReturned(n) {
		return false
	}
	if message == "" {
		condition(n, v1alpha1.ConditionKeyReturned, false, v1alpha1.ReasonAsWanted, "no Secret holds a key that has left")
	} else {
		condition(n, v1alpha1.ConditionKeyReturned, true, v1alpha1.ReasonKeyReturned, message)
	}
	if c := meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionReady); c == nil || !chainIsDown(c.Reason) {
		SetReady(n, false, ReasonUnverified, "the chain has not been checked since the returned key was removed")
	}
	return true
}

// SetReady sets the Ready condition from facts. A census does not read Secrets, so a returned key overrides
// its result. The alert on a halted chain depends on its reasons, which therefore stay.
func SetReady(n *v1alpha1.ValidatorNetwork, ready bool, reason, message string) {
	if returned := KeyReturned(n); returned != "" && !chainIsDown(reason) {
		ready, reason, message = false, v1alpha1.ReasonKeyReturned, returned
	}
	condition(n, v1alpha1.ConditionReady, ready, reason, message)
}

func chainIsDown(reason string) bool {
	return reason == ReasonUnreachable || reason == v1alpha1.ReasonChainHalted
}
