package network

import (
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file maintains status.remedies. A remedy is the structured form of a command that a status message suggests, so
// that tools can show or run it. Each message is complete without its remedies, and
// the status is never written merely because the remedies differ.

// maxRemedies is the CRD's limit for the length of status.remedies.
const maxRemedies = 32

// AdviceFromMessage converts a message from the status back into a remedy.Advice, by finding the commands of
// status.remedies that the message mentions.
func AdviceFromMessage(n *v1alpha1.ValidatorNetwork, message string) remedy.Advice {
	commands := make([]remedy.Command, len(n.Status.Remedies))
	for i, r := range n.Status.Remedies {
		commands[i] = remedy.Command(r.RemedyAction)
	}
	return remedy.RestoreAdvice(message, commands)
}

// MarkTransitionsStalled records in the transitions of the given chain nodes that the restarts cannot continue without
// a user's action. advice explains that action. ordinals are the nodes' indexes in the network.
func MarkTransitionsStalled(n *v1alpha1.ValidatorNetwork, ordinals []int, advice remedy.Advice) {
	text := advice.String()
	for _, ordinal := range ordinals {
		if transition := TransitionOf(n, ordinal); transition != nil {
			transition.Stalled = text
			SetTransition(n, ordinal, transition)
		}
	}
	addRemedies(n, v1alpha1.ConditionStalled, v1alpha1.ReasonTransitionStalled, advice)
}

// setConditionWithAdvice sets a condition, and adds the commands in its message to status.remedies.
func setConditionWithAdvice(n *v1alpha1.ValidatorNetwork, conditionType string, isTrue bool, reason string, message remedy.Advice) {
	setCondition(n, conditionType, isTrue, reason, clipMessage(message.String()))
	addRemedies(n, conditionType, reason, message)
}

// addRemedies adds the commands in a condition's message to the front of status.remedies.
func addRemedies(n *v1alpha1.ValidatorNetwork, conditionType, reason string, message remedy.Advice) {
	var remedies []v1alpha1.Remedy
	for _, r := range (remedy.Caller{Namespace: n.Namespace, Network: n.Name}).Remedies(reason, message) {
		remedies = append(remedies, v1alpha1.Remedy{Condition: conditionType, Reason: reason, Command: r.Line, RemedyAction: v1alpha1.RemedyAction(r.Command)})
	}
	for _, r := range n.Status.Remedies {
		if !slices.ContainsFunc(remedies, func(added v1alpha1.Remedy) bool { return reflect.DeepEqual(added, r) }) {
			remedies = append(remedies, r)
		}
	}
	// The list has a size limit. The remedies of the Drifted condition are the least urgent, so they go last.
	isForDrift := func(r v1alpha1.Remedy) bool { return r.Condition == v1alpha1.ConditionDrifted }
	urgent := slices.DeleteFunc(slices.Clone(remedies), isForDrift)
	forDrift := slices.DeleteFunc(remedies, func(r v1alpha1.Remedy) bool { return !isForDrift(r) })
	n.Status.Remedies = slices.Concat(urgent, forDrift)
	n.Status.Remedies = CurrentRemedies(n)
}

// CurrentRemedies returns status.remedies without the entries whose messages are no longer in the status.
func CurrentRemedies(n *v1alpha1.ValidatorNetwork) []v1alpha1.Remedy {
	if len(n.Status.Remedies) == 0 {
		return nil
	}
	var transitionCommands []remedy.Command
	for _, message := range stalledMessages(n) {
		transitionCommands = append(transitionCommands, AdviceFromMessage(n, message).Commands()...)
	}
	var kept []v1alpha1.Remedy
	for _, r := range n.Status.Remedies {
		var current []remedy.Command
		if r.Reason == v1alpha1.ReasonTransitionStalled {
			current = transitionCommands
		} else if c := meta.FindStatusCondition(n.Status.Conditions, r.Condition); c != nil && c.Reason == r.Reason {
			current = AdviceFromMessage(n, c.Message).Commands()
		}
		if len(kept) < maxRemedies && slices.ContainsFunc(current, remedy.Command(r.RemedyAction).Equal) {
			kept = append(kept, r)
		}
	}
	return kept
}
