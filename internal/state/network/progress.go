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

// This file keeps the Reconciling and Stalled conditions accurate while no operation is running. GitOps tools show
// these conditions as the result of a commit. A rollout is the deployment of a changed pod template, which Rollcall
// carries out as a rolling restart (the operation "roll"). "Reconcile" is Rollcall's periodic check, which starts such
// operations automatically.

// RolloutState describes what will happen to pod templates that are not deployed yet.
type RolloutState int

// The states of a rollout.
const (
	NoRollout           RolloutState = iota // every pod template is deployed
	RolloutStaged                           // the templates wait for a command or for an upgrade, as intended
	RolloutBeingApplied                     // a GitOps tool might still be applying the commit
	RolloutPending                          // reconcile deploys the templates as soon as it can
	RolloutBlocked                          // reconcile would deploy the templates, but a user must act first
)

// RolloutProgress is the state of a rollout. Advice describes what reconcile does about it.
type RolloutProgress struct {
	State  RolloutState
	Advice remedy.Advice
	// OtherWork describes work other than the rollout that reconcile has begun or is about to begin; empty if there is
	// none.
	OtherWork string
}

// IsNotDeployedAutomatically reports whether pod templates are pending that reconcile is not going to deploy automatically.
func (p RolloutProgress) IsNotDeployedAutomatically() bool {
	return p.State == RolloutStaged || p.State == RolloutBlocked
}

// SetRolloutConditions shows the progress of an automatic rollout in the conditions, and reports whether they have
// changed.
func SetRolloutConditions(n *v1alpha1.ValidatorNetwork, progress RolloutProgress) bool {
	message := remedy.New("a new pod template is pending; %s", progress.Advice)
	// If the last rolling restart failed, Stalled is true. A new commit might fix the template that caused the failure,
	// so Stalled is cleared while that commit is being applied.
	failureSuperseded := progress.State == RolloutBeingApplied && stalledByRoll(n)
	if failureSuperseded {
		setCondition(n, v1alpha1.ConditionStalled, false, v1alpha1.ReasonRolloutPending, message.String())
	}
	blocked := progress.State == RolloutBlocked && n.Spec.Drift.Templates == v1alpha1.TemplatesRoll
	stalledChanged := setConditionForReason(n, v1alpha1.ConditionStalled, blocked, v1alpha1.ReasonRolloutBlocked, message)
	pending := progress.State == RolloutBeingApplied || progress.State == RolloutPending
	if !pending && progress.OtherWork != "" && n.Spec.Drift.Templates != "" {
		pending, message = true, remedy.Text(progress.OtherWork)
	}
	// Keep Reconciling false while Stalled is true. GitOps tools judge a resource's health with the library kstatus,
	// which reads Reconciling first. If both were true, the tools would show progress instead of the failure.
	pending = pending && !meta.IsStatusConditionTrue(n.Status.Conditions, v1alpha1.ConditionStalled)
	return setConditionForReason(n, v1alpha1.ConditionReconciling, pending, v1alpha1.ReasonRolloutPending, message) || stalledChanged || failureSuperseded
}

// stalledByRoll reports whether Stalled is true because the last operation was a rolling restart that failed.
func stalledByRoll(n *v1alpha1.ValidatorNetwork) bool {
	op := n.Status.LastOperation
	rollFailed := op != nil && op.Type == operation.Roll && op.Phase == v1alpha1.OperationFailed
	return rollFailed && describeStalledTransitions(n) == "" &&
		meta.IsStatusConditionTrue(n.Status.Conditions, v1alpha1.ConditionStalled)
}

// setConditionForReason sets or clears a condition with the given reason. It changes nothing if the condition is true
// for another reason.
func setConditionForReason(n *v1alpha1.ValidatorNetwork, conditionType string, isTrue bool, reason string, message remedy.Advice) (changed bool) {
	current := meta.FindStatusCondition(n.Status.Conditions, conditionType)
	switch wasTrue := current != nil && current.Status == metav1.ConditionTrue; {
	case !wasTrue && !isTrue, wasTrue && current.Reason != reason:
		return false
	case wasTrue && isTrue && current.Message == clipMessage(message.String()):
		return false
	case isTrue:
		setConditionWithAdvice(n, conditionType, true, reason, message)
	default:
		setCondition(n, conditionType, false, reason, "this reason no longer applies")
	}
	return true
}

// RestoreStalledCondition sets Stalled again if an automatic repair has succeeded without solving an earlier failure.
// For example, an operation fails because validator-2 does not sign, and a later repair fixes only validator-4. Call it
// after CompleteOperation, which clears Stalled. The earlier failure counts as unsolved if the validator that caused it
// still does not sign, and the network has not been ready since the failure.
func RestoreStalledCondition(n *v1alpha1.ValidatorNetwork) {
	ready := meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionReady)
	i := slices.IndexFunc(n.Status.History, func(op v1alpha1.Operation) bool { return op.Phase == v1alpha1.OperationFailed })
	notReady := ready != nil && ready.Status != metav1.ConditionTrue
	if i < 0 || !notReady || describeStalledTransitions(n) != "" {
		return
	}
	op, layout := n.Status.History[i], roster.LayoutOf(n)
	failure := op.Failure
	if failure == nil || op.FinishedAt == nil || ready.LastTransitionTime.After(op.FinishedAt.Add(maxReadyLag)) {
		return
	}
	for _, entry := range n.Status.Roster {
		if name := layout.Name(int(entry.Ordinal)); entry.Power > 0 && !entry.Signing && slices.Contains(failure.Validators, name) {
			setConditionWithAdvice(n, v1alpha1.ConditionStalled, true, failure.Reason,
				remedy.New("%s still does not sign (check it with: %s); %s", name, remedy.Doctor(), op.Message))
			return
		}
	}
}

// maxReadyLag is how long the Ready condition can stay true after a failure, merely because the chain has not been
// checked again. It equals the period of the reconcile CronJob, which makes that check.
const maxReadyLag = 5 * time.Minute
