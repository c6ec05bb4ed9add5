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

// This file maintains status.attempts, which counts the repeated runs of an automatic repair, newest entry
// first. An operation has an entry for each digest of its inputs, so that a pod that alternates between two
// states cannot keep resetting the count.

const (
	// maxAttempts is the CRD's limit.
	maxAttempts = 8
	// longRun is the duration from which a run counts as having blocked users, because it held the lock.
	longRun = 30 * time.Second
)

// Work identifies a repair. Inputs is a digest of the observed state on which its result depends.
type Work struct {
	Operation  string
	Validators int
	Inputs     string
}

// AttemptOf returns the entry that counts the earlier runs of a repair. Its count is 0 if the inputs are new.
func AttemptOf(n *v1alpha1.ValidatorNetwork, w Work) v1alpha1.Attempt {
	attempt := v1alpha1.Attempt{Operation: w.Operation}
	if i := indexOfWork(n, w); i >= 0 {
		attempt = n.Status.Attempts[i]
	} else if newestAttempt(n, w.Operation) < 0 {
		attempt = prunedAttempt(n, w)
	}
	attempt.Inputs = w.Inputs
	return attempt
}

// indexOfWork returns the index of a repair's entry, or -1. An entry without inputs also matches: a first
// failure is recorded without them, and is attributed to the state that the failed run left behind.
func indexOfWork(n *v1alpha1.ValidatorNetwork, w Work) int {
	return slices.IndexFunc(n.Status.Attempts, func(a v1alpha1.Attempt) bool {
		return a.Operation == w.Operation && (a.Inputs == w.Inputs || a.Inputs == "")
	})
}

func newestAttempt(n *v1alpha1.ValidatorNetwork, operation string) int {
	return slices.IndexFunc(n.Status.Attempts, func(a v1alpha1.Attempt) bool { return a.Operation == operation })
}

// prunedAttempt reconstructs an entry from the operation history, because the CRD of an earlier release prunes
// status.attempts. Otherwise such an installation would repeat a failing repair without a backoff.
func prunedAttempt(n *v1alpha1.ValidatorNetwork, w Work) v1alpha1.Attempt {
	attempt := v1alpha1.Attempt{Operation: w.Operation}
	for _, op := range Operations(n) {
		if op.Type != w.Operation || op.Phase != v1alpha1.OperationFailed || int(op.Validators) != w.Validators {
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

// BeginAttempt selects the entry that counts the next run of a repair, and reports whether the status has
// changed. A first run needs no entry.
func BeginAttempt(n *v1alpha1.ValidatorNetwork, w Work) bool {
	last := n.Status.LastOperation
	repeats := newestAttempt(n, w.Operation) >= 0 || last != nil && last.Type == w.Operation
	i := indexOfWork(n, w)
	selected := i == 0 && n.Status.Attempts[0].Inputs == w.Inputs
	if !repeats || selected {
		return false
	}
	putAttempt(n, i, AttemptOf(n, w))
	return true
}

// putAttempt makes an entry the newest, in place of the entry at an index; -1 replaces none.
func putAttempt(n *v1alpha1.ValidatorNetwork, replaced int, a v1alpha1.Attempt) {
	all := n.Status.Attempts
	if replaced >= 0 {
		all = slices.Delete(all, replaced, replaced+1)
	}
	all = slices.Insert(all, 0, a)
	n.Status.Attempts = all[:min(len(all), maxAttempts)]
}

func countRun(n *v1alpha1.ValidatorNetwork, run v1alpha1.Attempt, now time.Time) {
	run.Count, run.FinishedAt = 1, new(metav1.NewTime(now))
	i := newestAttempt(n, run.Operation)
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
	return op.StartedAt != nil && now.Sub(op.StartedAt.Time) >= longRun
}

// CountFailure is called after Fail, and counts the last operation as a failed attempt.
func CountFailure(n *v1alpha1.ValidatorNetwork, code fault.Code, now time.Time) {
	op := n.Status.LastOperation
	waited := code == fault.TimedOut || code != fault.Transient && ranLong(op, now)
	countRun(n, v1alpha1.Attempt{Operation: op.Type, Reason: code.String(), Message: op.Message, Waited: waited}, now)
}

// CountSuccess is called after Succeed for a repair. A success counts too, because only the next
// reconciliation shows whether the repair has helped.
func CountSuccess(n *v1alpha1.ValidatorNetwork, now time.Time) {
	if op := n.Status.LastOperation; op != nil && newestAttempt(n, op.Type) >= 0 {
		countRun(n, v1alpha1.Attempt{Operation: op.Type, Reason: v1alpha1.ReasonSucceeded, Waited: ranLong(op, now)}, now)
	}
}

// FailBeforeLock counts a repair that failed before it acquired the lock, and sets Stalled if it was refused.
// For other failures, reconcile sets Stalled once they repeat. It returns false while another run holds the
// lock.
func FailBeforeLock(n *v1alpha1.ValidatorNetwork, operation string, code fault.Code, message remedy.Advice, now time.Time) bool {
	if n.Status.LockHolder != "" {
		return false
	}
	countRun(n, v1alpha1.Attempt{Operation: operation, Reason: code.String(), Message: clip(message.String())}, now)
	if code == fault.Refused && !stallForTransitions(n) {
		advise(n, v1alpha1.ConditionStalled, true, v1alpha1.ReasonRepairStalled, message)
	}
	return true
}

// ResetAttempts clears the counts. Call it for a user's command, which may have fixed a cause that the digest
// does not cover.
func ResetAttempts(n *v1alpha1.ValidatorNetwork) { n.Status.Attempts = nil }

// ReviewAttempts drops the entries of the operations that are no longer needed, and sets or clears Stalled for a
// repair that keeps failing. It reports whether the status has changed.
func ReviewAttempts(n *v1alpha1.ValidatorNetwork, needed []string, stalled remedy.Advice) bool {
	last, before := n.Status.LastOperation, len(n.Status.Attempts)
	n.Status.Attempts = slices.DeleteFunc(n.Status.Attempts, func(a v1alpha1.Attempt) bool {
		failedLast := last != nil && last.Type == a.Operation && last.Phase == v1alpha1.OperationFailed // see prunedAttempt
		return !failedLast && !slices.Contains(needed, a.Operation)
	})
	changed := setUnlessTaken(n, v1alpha1.ConditionStalled, !stalled.Empty(), v1alpha1.ReasonRepairStalled, stalled)
	return changed || len(n.Status.Attempts) != before
}
