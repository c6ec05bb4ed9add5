package network

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file maintains status.attempts, newest entry first. Reconcile is the periodic check that starts an operation,
// called a repair, when the network differs from its desired state. status.attempts counts how often it has run the
// same repair, so that a repair that keeps failing is delayed and finally reported in the Stalled condition.
//
// A repair's inputs are the state on which its result depends. New inputs deserve a new count, so an operation has a
// separate entry for each hash (digest) of its inputs. One entry whose count is reset by new inputs would not work. A
// pod that alternates between two states would reset it every time, and the repair would never be delayed.

const (
	// maxAttemptEntries is the CRD's limit on the length of status.attempts. It does not limit how often a repair runs.
	maxAttemptEntries = 8
	// longRunDuration is the minimum duration of a run that counts as slow. A slow run has held the network's lock, and
	// so has kept users from running other operations.
	longRunDuration = 30 * time.Second
)

// RepairID identifies an automatic repair. InputsDigest is a hash of the observed state on which the repair's result
// depends.
type RepairID struct {
	Operation    string
	Validators   int
	InputsDigest string
}

// AttemptOf returns the entry that counts the earlier runs of a repair. Its count is 0 if the inputs are new.
func AttemptOf(n *v1alpha1.ValidatorNetwork, repair RepairID) v1alpha1.Attempt {
	attempt := v1alpha1.Attempt{Operation: repair.Operation}
	if i := indexOfRepairAttempt(n, repair); i >= 0 {
		attempt = n.Status.Attempts[i]
	} else if indexOfNewestAttempt(n, repair.Operation) < 0 {
		attempt = attemptFromHistory(n, repair)
	}
	attempt.Inputs = repair.InputsDigest
	return attempt
}

// indexOfRepairAttempt returns the index of a repair's entry in status.attempts, or -1.
//
// An entry without a digest matches any inputs. Such an entry results from the first failure of an operation, which
// the failed run records without a digest. The next reconciliation then fills in the digest of the state that the run
// has left behind.
func indexOfRepairAttempt(n *v1alpha1.ValidatorNetwork, repair RepairID) int {
	return slices.IndexFunc(n.Status.Attempts, func(a v1alpha1.Attempt) bool {
		return a.Operation == repair.Operation && (a.Inputs == repair.InputsDigest || a.Inputs == "")
	})
}

func indexOfNewestAttempt(n *v1alpha1.ValidatorNetwork, operation string) int {
	return slices.IndexFunc(n.Status.Attempts, func(a v1alpha1.Attempt) bool { return a.Operation == operation })
}

// attemptFromHistory reconstructs an entry from the operation history. It serves the failures
// that status.attempts does not count, such as those after ResetAttempts.
func attemptFromHistory(n *v1alpha1.ValidatorNetwork, repair RepairID) v1alpha1.Attempt {
	attempt := v1alpha1.Attempt{Operation: repair.Operation}
	for _, op := range OperationsNewestFirst(n) {
		if op.Type != repair.Operation || op.Phase != v1alpha1.OperationFailed || int(op.Validators) != repair.Validators {
			break
		}
		attempt.Count++
	}
	if attempt.Count == 0 {
		return attempt
	}
	attempt.Message, attempt.FinishedAt = n.Status.LastOperation.Message, n.Status.LastOperation.FinishedAt
	if stalled := meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionStalled); stalled != nil {
		attempt.Reason, attempt.Waited = stalled.Reason, stalled.Reason == fault.TimedOut.String()
	}
	return attempt
}

// BeginAttempt moves a repair's entry to the front of status.attempts, where the result of the next run is counted. It
// reports whether the status has changed. A first run needs no entry.
func BeginAttempt(n *v1alpha1.ValidatorNetwork, repair RepairID) bool {
	last := n.Status.LastOperation
	isRepeat := indexOfNewestAttempt(n, repair.Operation) >= 0 || last != nil && last.Type == repair.Operation
	i := indexOfRepairAttempt(n, repair)
	alreadyAtFront := i == 0 && n.Status.Attempts[0].Inputs == repair.InputsDigest
	if !isRepeat || alreadyAtFront {
		return false
	}
	putAttempt(n, i, AttemptOf(n, repair))
	return true
}

// putAttempt inserts an entry at the front of status.attempts, and removes the entry at replacedIndex unless that is
// -1.
func putAttempt(n *v1alpha1.ValidatorNetwork, replacedIndex int, attempt v1alpha1.Attempt) {
	attempts := n.Status.Attempts
	if replacedIndex >= 0 {
		attempts = slices.Delete(attempts, replacedIndex, replacedIndex+1)
	}
	attempts = slices.Insert(attempts, 0, attempt)
	n.Status.Attempts = attempts[:min(len(attempts), maxAttemptEntries)]
}

// countRun adds a finished run to the newest entry of its operation. A success after failures starts a new count.
func countRun(n *v1alpha1.ValidatorNetwork, run v1alpha1.Attempt, now time.Time) {
	run.Count, run.FinishedAt = 1, new(metav1.NewTime(now))
	i := indexOfNewestAttempt(n, run.Operation)
	if i >= 0 {
		earlier := n.Status.Attempts[i]
		run.Inputs = earlier.Inputs
		firstSuccess := run.Reason == v1alpha1.ReasonSucceeded && earlier.Reason != v1alpha1.ReasonSucceeded
		if !firstSuccess {
			run.Count += earlier.Count
		}
	}
	putAttempt(n, i, run)
}

func ranLong(op *v1alpha1.Operation, now time.Time) bool {
	return op.StartedAt != nil && now.Sub(op.StartedAt.Time) >= longRunDuration
}

// CountFailure is called after FailOperation, and counts the last operation as a failed attempt.
func CountFailure(n *v1alpha1.ValidatorNetwork, code fault.Code, now time.Time) {
	op := n.Status.LastOperation
	wasSlow := code == fault.TimedOut || code != fault.Transient && ranLong(op, now)
	countRun(n, v1alpha1.Attempt{Operation: op.Type, Reason: code.String(), Message: op.Message, Waited: wasSlow}, now)
}

// CountSuccess is called after CompleteOperation for a repair. A repair can succeed without fixing the problem, and
// the next reconciliation then starts it again. Successes are counted so that such a loop is noticed too.
func CountSuccess(n *v1alpha1.ValidatorNetwork, now time.Time) {
	if op := n.Status.LastOperation; op != nil && indexOfNewestAttempt(n, op.Type) >= 0 {
		countRun(n, v1alpha1.Attempt{Operation: op.Type, Reason: v1alpha1.ReasonSucceeded, Waited: ranLong(op, now)}, now)
	}
}

// RecordFailureBeforeLock counts a repair that failed before it acquired the lock. If a safety check refused the
// repair, it also sets the Stalled condition. For other failures, reconcile sets Stalled once they repeat. While
// another run holds the lock, nothing is recorded and the result is false. The exception is endedHolder, a value of
// status.lockHolder whose run is known to have ended, and so reports no result.
func RecordFailureBeforeLock(n *v1alpha1.ValidatorNetwork, endedHolder, operation string, code fault.Code, message remedy.Advice, now time.Time) bool {
	if n.Status.LockHolder != "" && n.Status.LockHolder != endedHolder {
		return false
	}
	countRun(n, v1alpha1.Attempt{Operation: operation, Reason: code.String(), Message: clipMessage(message.String())}, now)
	// A pod restart that waits for a user takes precedence: setStalledIfTransitionStalled then sets Stalled with its own message.
	if code == fault.Refused && !setStalledIfTransitionStalled(n) {
		setConditionWithAdvice(n, v1alpha1.ConditionStalled, true, v1alpha1.ReasonRepairStalled, message)
	}
	return true
}

// ResetAttempts clears the counts. Call it when a user runs an operation. The user might have fixed the cause of the
// failures in a way that does not change the digest of the inputs.
func ResetAttempts(n *v1alpha1.ValidatorNetwork) { n.Status.Attempts = nil }

// PruneAttempts drops the entries of the operations that are no longer needed. stalledAdvice describes a repair that
// keeps failing, and becomes the message of the Stalled condition. If it is empty, a Stalled condition that was set for
// such a repair is cleared, unless a needed repair was refused last time. It reports whether the status has changed.
func PruneAttempts(n *v1alpha1.ValidatorNetwork, neededOperations []string, stalledAdvice remedy.Advice) bool {
	last, countBefore := n.Status.LastOperation, len(n.Status.Attempts)
	n.Status.Attempts = slices.DeleteFunc(n.Status.Attempts, func(a v1alpha1.Attempt) bool {
		// Keep the entry of the last operation if that operation has failed. Dropping the entry would not reset the count,
		// because attemptFromHistory would rebuild it from that failure.
		failedLast := last != nil && last.Type == a.Operation && last.Phase == v1alpha1.OperationFailed
		return !failedLast && !slices.Contains(neededOperations, a.Operation)
	})
	// Other inputs need not end a refusal. Only the next run shows that, and it clears Stalled when it takes the lock.
	staysRefused := stalledAdvice.IsEmpty() && slices.ContainsFunc(neededOperations, func(operation string) bool {
		i := slices.IndexFunc(n.Status.Attempts, func(a v1alpha1.Attempt) bool { return a.Operation == operation && a.Count > 0 })
		return i >= 0 && n.Status.Attempts[i].Reason == fault.Refused.String()
	})
	return !staysRefused && SetRepairStalled(n, stalledAdvice) || len(n.Status.Attempts) != countBefore
}

// SetRepairStalled sets the Stalled condition for a repair, or clears it if advice is empty. It keeps a condition with
// another reason, and reports whether the status has changed.
func SetRepairStalled(n *v1alpha1.ValidatorNetwork, advice remedy.Advice) bool {
	return setConditionForReason(n, v1alpha1.ConditionStalled, !advice.IsEmpty(), v1alpha1.ReasonRepairStalled, advice)
}

// ClearTransientStall clears a Stalled condition that reports a transient failure. Call it if the failed repair is no
// longer needed, because no later run then replaces the message. It reports whether the status has changed.
func ClearTransientStall(n *v1alpha1.ValidatorNetwork) bool {
	return setConditionForReason(n, v1alpha1.ConditionStalled, false, fault.Transient.String(), remedy.None)
}
