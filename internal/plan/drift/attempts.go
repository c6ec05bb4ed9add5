package drift

import (
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file decides whether a repair that has run before runs again, backs off or stalls. A repair is an operation
// that reconcile starts to remove drift. Reconcile runs from a CronJob, or continuously in the watcher.

const (
	// stallAfter is the number of runs with equal inputs after which a user must act.
	stallAfter = 2
	// deferral is how long a stalled repair is postponed if its runs hold the lock while waiting. A user can take
	// the lock meanwhile.
	deferral = 10 * time.Minute

	firstBackoff = 2 * time.Second
	maxBackoff   = 5 * time.Minute
	// acceptedBackoff is the maximum backoff for resumed or urgent work, whose delay can keep the chain halted.
	acceptedBackoff = 10 * time.Second
)

// deferralNote is the action that is reported while a repair is deferred.
var deferralNote = remedy.New("deferred for up to 10 minutes, because two runs have not helped: find the cause with %s", remedy.Doctor())

// decision is what becomes of a repair, given its earlier runs.
type decision struct {
	// stalled means that a user must act. The repair is still retried, because not every cause is in its inputs.
	stalled bool
	// deferred means that no reconciliation starts the repair now.
	deferred bool
	// backoff is how long the watcher waits. The CronJob's period is already as long as any backoff.
	backoff time.Duration
}

// decideRetry decides from the earlier attempts when a repair may run again. No other code stalls a repair. An
// urgent repair is never deferred.
func decideRetry(a v1alpha1.Attempt, r *Repair, urgent bool, now time.Time) decision {
	if a.Count == 0 || a.FinishedAt == nil {
		return decision{}
	}
	d := decision{stalled: a.Count >= stallAfter}
	since := max(0, now.Sub(a.FinishedAt.Time))
	if d.stalled && a.Waited &&
		!urgent && since < deferral &&
		!control.Disabled("defer-failing-repairs") {
		d.deferred = true
		return d
	}
	limit := maxBackoff
	if r.Resume || urgent {
		limit = acceptedBackoff
	}
	const doublings = 10 // enough for any limit
	d.backoff = max(0, min(firstBackoff<<min(a.Count-1, doublings), limit)-since)
	return d
}

func (f *finder) retryOf(r *Repair) (v1alpha1.Attempt, decision) {
	attempt := network.AttemptOf(f.n, f.work(r))
	return attempt, decideRetry(attempt, r, f.urgent(r), f.o.Now)
}

// defers adds a repair to the report's Needed and Stalled fields, and reports whether the repair is deferred.
func (f *finder) defers(r *Repair) bool {
	attempt, d := f.retryOf(r)
	if !slices.Contains(f.Needed, r.Operation) {
		f.Needed = append(f.Needed, r.Operation)
	}
	if d.stalled && f.Stalled.Empty() {
		f.Stalled = f.stallMessage(attempt, r)
	}
	return d.deferred
}

// backoff returns how long this reconciliation must wait before it starts a repair.
func (f *finder) backoff(r *Repair) time.Duration {
	if !f.o.Watching {
		return 0
	}
	_, d := f.retryOf(r)
	return d.backoff
}

// schedule completes the report for the chosen repair.
func (f *finder) schedule() {
	if f.Repair != nil {
		f.Work, f.Backoff = f.work(f.Repair), f.backoff(f.Repair)
	}
}

func (f *finder) stallMessage(a v1alpha1.Attempt, r *Repair) remedy.Advice {
	if a.Reason == v1alpha1.ReasonSucceeded {
		return remedy.New("the %s has run repeatedly, and is still needed; find the cause with: %s", r.String(), remedy.Doctor())
	}
	message := network.Advice(f.n, a.Message)
	if len(message.Commands()) == 0 { // the status keeps commands only while a condition shows them
		return remedy.New("the %s keeps failing (check the network with: %s): %s", r.String(), remedy.Doctor(), message)
	}
	return message
}
