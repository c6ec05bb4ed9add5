package network

import (
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Argo and Kubernetes retry a run (a Workflow or Job) after a transient failure. This file keeps the conditions from
// asking for a user's action while such a retry is still expected.

// ReasonRetrying is the reason of the Reconciling condition between two attempts of a run.
const ReasonRetrying = v1alpha1.ReasonRetrying

// retryLimits is how often the WorkflowTemplates and CronJobs retry after a transient failure, by kind of run.
var retryLimits = map[string]int32{"Workflow": 2, "Job": 3}

// retryTimeout is how long after a failure a retry is still expected. It exceeds the longest backoff before a retry
// plus the time to start its pod.
const retryTimeout = 2 * time.Minute

// countEarlierAttempts returns how often the same run has already begun this operation without success.
func countEarlierAttempts(n *v1alpha1.ValidatorNetwork, op v1alpha1.Operation) int32 {
	if retryLimits[op.Run.Kind] == 0 {
		return 0
	}
	for _, earlier := range OperationsNewestFirst(n) {
		switch {
		case earlier.Run.UID != op.Run.UID: // skip the operations of other runs
		case earlier.Type != op.Type || earlier.Phase == v1alpha1.OperationSucceeded:
			return 0
		default:
			return earlier.Retries + 1
		}
	}
	return 0
}

// ExpectRetry is called after FailOperation for a transient failure. If the run has a retry left, it clears the Stalled
// condition and sets Reconciling, because no user has to act.
func ExpectRetry(n *v1alpha1.ValidatorNetwork) {
	op := n.Status.LastOperation
	if op.Retries >= retryLimits[op.Run.Kind] {
		return
	}
	message := fmt.Sprintf("%s %s retries %s", op.Run.Kind, op.Run.Name, op.Type)
	setConditionWithAdvice(n, v1alpha1.ConditionReconciling, true, ReasonRetrying,
		remedy.New("%s after a transient failure: %s", message, AdviceFromMessage(n, op.Message)))
	if !setStalledIfTransitionStalled(n) {
		setCondition(n, v1alpha1.ConditionStalled, false, ReasonRetrying, message)
	}
}

// IsRetryPending reports whether the last operation has failed in an attempt that is to be retried.
func IsRetryPending(n *v1alpha1.ValidatorNetwork) bool {
	op, reconciling := n.Status.LastOperation, meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionReconciling)
	if op == nil || op.Phase != v1alpha1.OperationFailed {
		return false
	}
	return reconciling != nil && reconciling.Status == metav1.ConditionTrue && reconciling.Reason == ReasonRetrying
}

// FinalizeFailureIfRetryOverdue makes a failure final if its retry has not begun in time, for example because the run
// was deleted. It reports whether it has changed the status.
func FinalizeFailureIfRetryOverdue(n *v1alpha1.ValidatorNetwork, now time.Time) bool {
	op := n.Status.LastOperation
	if !IsRetryPending(n) || op.FinishedAt != nil && now.Sub(op.FinishedAt.Time) < retryTimeout {
		return false
	}
	setCondition(n, v1alpha1.ConditionReconciling, false, fault.Transient.String(), op.Message)
	setConditionWithAdvice(n, v1alpha1.ConditionStalled, true, fault.Transient.String(), AdviceFromMessage(n, op.Message))
	return true
}
