package drift

import (
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file decides whether a repair that has run before runs again, is delayed, or is reported as stalled. A repair is
// an operation that the reconcile step starts to remove drift. A stalled repair needs a user. Reconcile runs from a
// CronJob, or continuously in a Deployment called the watcher.

const (
	// stallAfterRuns is how often a repair runs with unchanged inputs (see identifyRepair) before it counts as stalled.
	stallAfterRuns = 2
	// deferralPeriod is how long a stalled repair is postponed if its last run was slow. Each run holds the network's
	// lock. If slow runs followed each other without a pause, the lock would rarely be free for a user's operation.
	deferralPeriod = 10 * time.Minute

	// The backoff starts at firstBackoff, and doubles with each run up to maxBackoff.
	firstBackoff = 2 * time.Second
	maxBackoff   = 5 * time.Minute
	// maxUrgentBackoff is the maximum backoff for resumed or urgent work, whose delay can keep the chain halted.
	maxUrgentBackoff = 10 * time.Second
)

// deferredAction is the action that is reported while a repair is deferred.
var deferredAction = remedy.New("deferred for up to 10 minutes, because two runs have not helped: find the cause with %s", remedy.Doctor())

// retryDecision says whether and when a repair runs again, given its earlier runs.
type retryDecision struct {
	// stalled means that a user must act. The repair is still retried, because the cause may go away without any change
	// in the inputs that Rollcall compares.
	stalled bool
	// deferred means that no reconciliation starts the repair now.
	deferred bool
	// backoff is how long the watcher waits. The CronJob needs no backoff, because its period is at least maxBackoff.
	backoff time.Duration
}

// decideRetry decides from the earlier attempts when a repair may run again.
// An urgent repair is never deferred.
func decideRetry(attempt v1alpha1.Attempt, repair *Repair, urgent bool, now time.Time) retryDecision {
	if attempt.Count == 0 || attempt.FinishedAt == nil {
		return retryDecision{}
	}
	result := retryDecision{stalled: attempt.Count >= stallAfterRuns}
	sinceLastRun := max(0, now.Sub(attempt.FinishedAt.Time))
	if result.stalled && attempt.Waited &&
		!urgent && sinceLastRun < deferralPeriod &&
		!guardswitch.DisabledByTest("defer-failing-repairs") {
		result.deferred = true
		return result
	}
	limit := maxBackoff
	if repair.IsResumption || urgent {
		limit = maxUrgentBackoff
	}
	const maxDoublings = 10 // enough for any limit
	result.backoff = max(0, min(firstBackoff<<min(attempt.Count-1, maxDoublings), limit)-sinceLastRun)
	return result
}

// retryOf returns the record of a repair's earlier runs, and the decision about its next run.
func (f *finder) retryOf(repair *Repair) (v1alpha1.Attempt, retryDecision) {
	attempt := network.AttemptOf(f.vnet, f.identifyRepair(repair))
	return attempt, decideRetry(attempt, repair, f.isUrgent(repair), f.options.Now)
}

// registerAndCheckDeferred records in the report that a repair is needed, and whether it has stalled. It returns true
// if the repair is deferred.
func (f *finder) registerAndCheckDeferred(repair *Repair) bool {
	attempt, retry := f.retryOf(repair)
	if !slices.Contains(f.NeededOperations, repair.Operation) {
		f.NeededOperations = append(f.NeededOperations, repair.Operation)
	}
	if retry.stalled && f.StallAdvice.IsEmpty() {
		f.StallAdvice = StallAdvice(f.vnet, repair, attempt)
	}
	return retry.deferred
}

// backoff returns how long this reconciliation must wait before it starts a repair.
func (f *finder) backoff(repair *Repair) time.Duration {
	if !f.options.IsContinuous {
		return 0
	}
	_, retry := f.retryOf(repair)
	return retry.backoff
}

// setRetrySchedule adds the chosen repair's ID and backoff to the report.
func (f *finder) setRetrySchedule() {
	if f.Repair != nil {
		f.Work, f.Backoff = f.identifyRepair(f.Repair), f.backoff(f.Repair)
	}
}

// StallAdvice returns the message of the condition Stalled for a repair's earlier runs; empty if they are too few.
func StallAdvice(vnet *v1alpha1.ValidatorNetwork, repair *Repair, attempt v1alpha1.Attempt) remedy.Advice {
	if attempt.Count < stallAfterRuns {
		return remedy.None
	}
	if attempt.Reason == v1alpha1.ReasonSucceeded {
		return remedy.New("the %s has run repeatedly, and is still needed; find the cause with: %s", repair.String(), remedy.Doctor())
	}
	message := network.AdviceFromMessage(vnet, attempt.Message)
	if len(message.Commands()) == 0 { // the status no longer has the message's commands, so suggest the doctor command
		return remedy.New("the %s keeps failing (check the network with: %s): %s", repair.String(), remedy.Doctor(), message)
	}
	return message
}
