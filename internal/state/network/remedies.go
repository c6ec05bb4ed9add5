package network

import (
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file maintains status.remedies, the structured form of the commands that status messages suggest. An
// older CRD prunes that field, so each message is complete without it, and a change in that field alone never
// causes a write.

// maxRemedies is the CRD's limit.
const maxRemedies = 32

// Advice returns a message of the status together with its commands.
func Advice(n *v1alpha1.ValidatorNetwork, message string) remedy.Advice {
	commands := make([]remedy.Command, len(n.Status.Remedies))
	for i, r := range n.Status.Remedies {
		commands[i] = remedy.Command(r.RemedyAction)
	}
	return remedy.Attach(message, commands)
}

// Stall records why the transitions (restarts in progress) of the given nodes need a user's action.
func Stall(n *v1alpha1.ValidatorNetwork, ordinals []int, why remedy.Advice) {
	text := why.String()
	for _, o := range ordinals {
		if t := Transition(n, o); t != nil {
			t.Stalled = text
			SetTransition(n, o, t)
		}
	}
	addRemedies(n, v1alpha1.ConditionStalled, v1alpha1.ReasonTransitionStalled, why)
}

// advise sets a condition whose message may have commands.
func advise(n *v1alpha1.ValidatorNetwork, conditionType string, on bool, reason string, message remedy.Advice) {
	condition(n, conditionType, on, reason, clip(message.String()))
	addRemedies(n, conditionType, reason, message)
}

func addRemedies(n *v1alpha1.ValidatorNetwork, conditionType, reason string, message remedy.Advice) {
	var all []v1alpha1.Remedy
	for _, r := range (remedy.Caller{Namespace: n.Namespace, Network: n.Name}).Remedies(reason, message) {
		all = append(all, v1alpha1.Remedy{Condition: conditionType, Reason: reason, Command: r.Line, RemedyAction: v1alpha1.RemedyAction(r.Command)})
	}
	for _, r := range n.Status.Remedies {
		if !slices.ContainsFunc(all, func(added v1alpha1.Remedy) bool { return reflect.DeepEqual(added, r) }) {
			all = append(all, r)
		}
	}
	// The remedies of drift are the least urgent, and must not displace any other.
	ofDrift := func(r v1alpha1.Remedy) bool { return r.Condition == v1alpha1.ConditionDrifted }
	n.Status.Remedies = slices.Concat(
		slices.DeleteFunc(slices.Clone(all), ofDrift), slices.DeleteFunc(all, func(r v1alpha1.Remedy) bool { return !ofDrift(r) }))
	n.Status.Remedies = Remedies(n)
}

// Remedies returns status.remedies without the entries whose messages are gone.
func Remedies(n *v1alpha1.ValidatorNetwork) []v1alpha1.Remedy {
	if len(n.Status.Remedies) == 0 {
		return nil
	}
	var ofTransitions []remedy.Command
	for _, message := range stalledMessages(n) {
		ofTransitions = append(ofTransitions, Advice(n, message).Commands()...)
	}
	var kept []v1alpha1.Remedy
	for _, r := range n.Status.Remedies {
		var current []remedy.Command
		if r.Reason == v1alpha1.ReasonTransitionStalled {
			current = ofTransitions
		} else if c := meta.FindStatusCondition(n.Status.Conditions, r.Condition); c != nil && c.Reason == r.Reason {
			current = Advice(n, c.Message).Commands()
		}
		if len(kept) < maxRemedies && slices.ContainsFunc(current, remedy.Command(r.RemedyAction).Equal) {
			kept = append(kept, r)
		}
	}
	return kept
}
