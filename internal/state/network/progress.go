package network

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file keeps the Reconciling and Stalled conditions accurate between runs. GitOps tools show them as the
// result of a commit.

// RolloutState describes what will happen to pod templates that are not deployed yet.
type RolloutState int

// The states of a rollout.
const (
	NoRollout       RolloutState = iota
	RolloutStaged                // the templates wait for a command or for an upgrade, as intended
	RolloutArriving              // a GitOps tool may still be applying the commit
	RolloutPending               // reconcile deploys them as soon as it can
	RolloutBlocked               // reconcile would deploy them, but a user must act first
)

// RolloutProgress is the state of a rollout. Answer describes what reconcile does about it.
type RolloutProgress struct {
	State  RolloutState
	Answer remedy.Advice
	// Other describes further work that reconcile has begun or is about to begin.
	Other string
}

// Reported reports whether templates are pending that no automatic roll is going to deploy.
func (p RolloutProgress) Reported() bool {
	return p.State == RolloutStaged || p.State == RolloutBlocked
}

// SetRollout shows an automatic roll in the conditions, and reports whether they have changed.
func SetRollout(n *v1alpha1.ValidatorNetwork, p RolloutProgress) bool {
	message := remedy.New("a new pod template is pending; %s", p.Answer)
	superseded := p.State == RolloutArriving && stalledByRoll(n)
	if superseded {
		condition(n, v1alpha1.ConditionStalled, false, v1alpha1.ReasonRolloutPending, message.String())
	}
	blocked := p.State == RolloutBlocked && n.Spec.Drift.Templates == v1alpha1.TemplatesRoll
	stalled := setUnlessTaken(n, v1alpha1.ConditionStalled, blocked, v1alpha1.ReasonRolloutBlocked, message)
	pending := p.State == RolloutArriving || p.State == RolloutPending
	if !pending && p.Other != "" && n.Spec.Drift.Templates != "" {
		pending, message = true, remedy.Text(p.Other)
	}
	// kstatus evaluates Reconciling before Stalled, so a true Reconciling would hide the failure.
	pending = pending && !meta.IsStatusConditionTrue(n.Status.Conditions, v1alpha1.ConditionStalled)
	return setUnlessTaken(n, v1alpha1.ConditionReconciling, pending, v1alpha1.ReasonRolloutPending, message) || stalled || superseded
}

func stalledByRoll(n *v1alpha1.ValidatorNetwork) bool {
	op := n.Status.LastOperation
	rollFailed := op != nil && op.Type == operation.Roll && op.Phase == v1alpha1.OperationFailed
	return rollFailed && stalledTransitions(n) == "" &&
		meta.IsStatusConditionTrue(n.Status.Conditions, v1alpha1.ConditionStalled)
}

// setUnlessTaken sets or clears a condition, unless it is true for another reason.
func setUnlessTaken(n *v1alpha1.ValidatorNetwork, conditionType string, on bool, reason string, message remedy.Advice) (changed bool) {
	c := meta.FindStatusCondition(n.Status.Conditions, conditionType)
	switch was := c != nil && c.Status == metav1.ConditionTrue; {
	case !was && !on, was && c.Reason != reason:
		return false
	case was && on && c.Message == clip(message.String()):
		return false
	case on:
		advise(n, conditionType, true, reason, message)
	default:
		condition(n, conditionType, false, reason, "this reason no longer applies")
	}
	return true
}

// KeepStall is called after Succeed for a repair. It sets Stalled again if the latest failed operation failed
// because of a validator that still does not sign, and the network has not been ready since.
func KeepStall(n *v1alpha1.ValidatorNetwork) {
	ready := meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionReady)
	i := slices.IndexFunc(n.Status.History, func(op v1alpha1.Operation) bool { return op.Phase == v1alpha1.OperationFailed })
	notReady := ready != nil && ready.Status != metav1.ConditionTrue
	if i < 0 || !notReady || stalledTransitions(n) != "" {
		return
	}
	op, order := n.Status.History[i], roster.OrderOf(n)
	failure := failureOf(op)
	if failure == nil || op.FinishedAt == nil || ready.LastTransitionTime.After(op.FinishedAt.Add(recordDelay)) {
		return
	}
	for _, e := range n.Status.Roster {
		if name := order.Name(int(e.Ordinal)); e.Power > 0 && !e.Signing && slices.Contains(failure.Validators, name) {
			advise(n, v1alpha1.ConditionStalled, true, failure.Reason,
				remedy.New("%s still does not sign (check it with: %s); %s", name, remedy.Doctor(), op.Message))
			return
		}
	}
}

// recordDelay is how long after a failure Ready may still have been true: the period of the reconcile CronJob.
const recordDelay = 5 * time.Minute
