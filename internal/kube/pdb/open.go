package pdb

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/diag"
)

// This file decides which PodDisruptionBudgets are open (allow evictions) and which are closed. If the chain can
// tolerate an eviction under each budget, but not under all of them at once, the budgets take turns.

// SafetyCheck returns why it is unsafe to allow evictions under the given budgets at the same time, or the zero value if it is safe.
// A finding has advice if only a user can end it. Its text must not change from block to block, because it is written to the budgets.
type SafetyCheck func(open ...Budget) diag.Finding

// Observer reads the current state of the pods, and returns a SafetyCheck for that state. isOpening is true right before a closed
// budget opens, when the check may not rely on an earlier result.
type Observer func(ctx context.Context, isOpening bool) SafetyCheck

// turnDuration is how long budgets stay open while others wait. kubectl drain retries every 5 seconds.
const turnDuration = 20 * time.Second

// Reasons for which the guard itself keeps a budget closed.
const (
	reasonAwaitingTurn       = "other budgets are open, and the chain cannot tolerate concurrent evictions under all of them"
	reasonUnknownBudget      = "another PodDisruptionBudget of the guard cannot be read or closed"
	reasonEvictionInProgress = "an eviction is in progress"
)

// Open opens as many budgets as are safe together, and closes the others. It returns the earliest closing time among the
// budgets that stay closed, or zero if all are open. It also returns all errors joined.
//
// Two Rollcall processes might call Open concurrently, and no write is atomic across two budgets. Each call could open
// a different budget, although the two budgets are unsafe together. So Open works in three steps:
//   - It claims each closed budget that it wants to open, by writing a random ID into the budget.
//   - It closes all other budgets, which also removes any claim on them.
//   - It opens each claimed budget only if its own ID is still there.
//
// Of two concurrent calls, at least one therefore notices the other. This needs no common API server, so it also works
// across clusters.
func (g Guard) Open(ctx context.Context, observe Observer) (earliestClosedAt time.Time, err error) {
	all, errs := g.visitAllClusters(ctx, true, func(g Guard, name string) (*budgetState, error) { return g.read(ctx, name) })
	results := writeResults{errs: errs}
	toOpen, reasonsToClose := chooseOpenBudgets(all, observe(ctx, false), g.Now())
	claim, claimed := rand.Text(), false
	for _, b := range toOpen {
		if b.closure != nil && !b.isGuardOff() {
			claimed = true
			if _, err := g.forBudget(b).write(ctx, b.Name, nil, g.decideToClaim(claim)); err != nil {
				results.errs = append(results.errs, err)
			}
		}
	}
	// After a claim, earlier reads are stale: nil makes write read the budget again.
	stateIfCurrent := func(b *budgetState) *budgetState {
		if claimed {
			return nil
		}
		return b
	}
	for _, b := range all {
		if reason, ok := reasonsToClose[b]; ok {
			results.add(g.forBudget(b).write(ctx, b.Name, stateIfCurrent(b), g.decideToClose(reason)))
		}
	}
	decide := g.decideToOpen(claim)
	if claimed || results.hasUnknownBudget() {
		if why := results.recheck(ctx, observe, toOpen); why.Reason != "" {
			decide = g.decideToClose(why)
		}
	}
	for _, b := range toOpen {
		results.add(g.forBudget(b).write(ctx, b.Name, stateIfCurrent(b), decide))
	}
	return results.earliestClosedAt, errors.Join(results.errs...)
}

// hasUnknownBudget reports whether a budget that exists could not be read or closed, and so may be open.
func (o *writeResults) hasUnknownBudget() bool {
	return slices.ContainsFunc(o.errs, func(err error) bool { return !errors.Is(err, errMissing) })
}

// recheck is called after the other budgets were closed. It returns why the budgets in toOpen must stay closed after
// all, or the zero value if they may open.
//
// recheck cannot miss an eviction that the API server granted just before a budget was closed. The API server lists the
// evicted pod in the budget's status.disruptedPods. The disruption controller removes that entry only after it has seen
// the pod's deletion. So either recheck finds the entry, or observe finds the pod terminating or gone.
func (o *writeResults) recheck(ctx context.Context, observe Observer, toOpen []*budgetState) cause {
	switch {
	case o.hasUnknownBudget():
		return cause{Reason: reasonUnknownBudget}
	case o.evictionInProgress || slices.ContainsFunc(toOpen, func(b *budgetState) bool { return len(b.Status.DisruptedPods) > 0 }):
		return cause{Reason: reasonEvictionInProgress}
	}
	return causeOf(observe(ctx, true)(originalBudgets(toOpen)...))
}

// decideToClaim returns a decide function for write that marks a closed budget with a claim.
func (g Guard) decideToClaim(claim string) func(*budgetState) *closedRecord {
	return func(b *budgetState) *closedRecord {
		if b.closure == nil {
			return nil
		}
		h := g.decideToClose(b.closure.cause)(b)
		if h != nil {
			h.OpenerID = claim
		}
		return h
	}
}

// decideToOpen returns a decide function for write that opens a budget, unless another writer has closed it or removed
// the claim.
func (g Guard) decideToOpen(claim string) func(*budgetState) *closedRecord {
	return func(b *budgetState) *closedRecord {
		if b.closure == nil || b.closure.OpenerID == claim || b.isGuardOff() {
			return nil
		}
		return b.closure
	}
}

// chooseOpenBudgets returns the budgets to open, and the reason for closing each of the others. A budget whose guard is
// switched off is always open, so the other budgets open only if they are safe together with it.
func chooseOpenBudgets(all []*budgetState, checkSafety SafetyCheck, now time.Time) (open []*budgetState, closed map[*budgetState]cause) {
	closed = map[*budgetState]cause{}
	for _, b := range sortByPriority(all, now) {
		switch why := causeOf(checkSafety(b.original)); {
		case b.isGuardOff():
			open = append(open, b)
		case why.Reason != "":
			closed[b] = why
		case len(open) > 0 && checkSafety(append(originalBudgets(open), b.original)...).Message != "":
			closed[b] = cause{Reason: reasonAwaitingTurn}
		default:
			open = append(open, b)
		}
	}
	return open, closed
}

// sortByPriority orders budgets by their priority for being open. Open budgets come first during their turn, and last
// after it. Among closed budgets, the longest wait comes first.
func sortByPriority(all []*budgetState, now time.Time) []*budgetState {
	var unguarded, open, waiting []*budgetState
	var turnStartedAt time.Time
	for _, b := range all {
		switch {
		case b.isGuardOff():
			unguarded = append(unguarded, b)
		case b.closure == nil:
			open = append(open, b)
		default:
			waiting = append(waiting, b)
			// The current turn began when the budgets of the previous turn were closed and started to wait. That moment
			// is the latest QueuedAt of all closed budgets.
			if b.closure.QueuedAt.After(turnStartedAt) {
				turnStartedAt = b.closure.QueuedAt
			}
		}
	}
	slices.SortStableFunc(waiting, func(a, b *budgetState) int { return a.closure.ClosedAt.Compare(b.closure.ClosedAt) })
	if turnStartedAt.IsZero() || now.Sub(turnStartedAt) < turnDuration {
		return slices.Concat(unguarded, open, waiting)
	}
	return slices.Concat(unguarded, waiting, open)
}

func originalBudgets(all []*budgetState) []Budget {
	out := make([]Budget, len(all))
	for i, b := range all {
		out[i] = b.original
	}
	return out
}
