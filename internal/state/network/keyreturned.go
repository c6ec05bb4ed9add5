package network

import (
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// KeyReturned returns the message of the KeyReturned condition; empty unless it is true. A key has "returned" if it was
// moved from a Secret to another signer, and has since reappeared in the Secret. Both places could then sign with it,
// which risks double signing.
func KeyReturned(n *v1alpha1.ValidatorNetwork) string {
	if c := meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionKeyReturned); c != nil && c.Status == metav1.ConditionTrue {
		return c.Message
	}
	return ""
}

// SetKeyReturned sets the KeyReturned and Ready conditions, and reports whether they have changed. An empty message
// clears KeyReturned. Ready then stays false until the chain is checked again.
func SetKeyReturned(n *v1alpha1.ValidatorNetwork, message string) (changed bool) {
	message = clipMessage(message)
	if message == KeyReturned(n) {
		return false
	}
	if message == "" {
		setCondition(n, v1alpha1.ConditionKeyReturned, false, v1alpha1.ReasonAsWanted, "no Secret holds a key that has left")
	} else {
		setCondition(n, v1alpha1.ConditionKeyReturned, true, v1alpha1.ReasonKeyReturned, message)
	}
	if ready := meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionReady); ready == nil || !chainIsDown(ready.Reason) {
		// If KeyReturned is true, SetReady ignores these arguments and reports the returned key. They take effect only if
		// KeyReturned has just been cleared.
		SetReady(n, false, ReasonUnverified, "the chain has not been checked since the returned key was removed")
	}
	return true
}

// SetReady sets the Ready condition.
//
// A caller that has only checked the chain cannot know about a returned key. So while the KeyReturned condition is
// true, SetReady ignores its arguments, and sets Ready to false with the reason KeyReturned. There is one exception:
// if reason says that the chain is halted or unreachable, the arguments are used, because an alert depends on that
// reason.
func SetReady(n *v1alpha1.ValidatorNetwork, ready bool, reason, message string) {
	if keyMessage := KeyReturned(n); keyMessage != "" && !chainIsDown(reason) {
		ready, reason, message = false, v1alpha1.ReasonKeyReturned, keyMessage
	}
	setCondition(n, v1alpha1.ConditionReady, ready, reason, message)
}

func chainIsDown(reason string) bool {
	return reason == ReasonUnreachable || reason == v1alpha1.ReasonChainHalted
}
