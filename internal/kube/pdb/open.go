package pdb

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"
)

// This file decides which PodDisruptionBudgets are open (allow evictions) and which are closed. If the chain can
// tolerate an eviction under each budget, but not under all of them at once, the budgets take turns.

// SafetyCheck returns why it is unsafe to allow evictions under the given budgets at the same time, or "" if it is safe.
type Judge func(open ...Budget) string

// turnDuration is how long budgets stay open while others wait. kubectl drain retries every 5 seconds.
const turnDuration = 20 * time.Second

// Reasons for which the guard itself keeps a budget closed.
const (
	whyTurn     = "other budgets are open, and the chain cannot tolerate concurrent evictions under all of them"
	whyUnknown  = "another PodDisruptionBudget of the guard cannot be read or closed"
	whyEvicting = "an eviction is in progress"
)

// Open opens as many budgets as are safe together, and closes the others. observe reads the current state of the pods.
// Open returns the earliest time at which a budget that stays closed was closed, or zero if all are open. It also
// returns all errors joined.
//
// Two Rollcall processes may call Open concurrently, and no write is atomic across two budgets. So Open first claims a
// closed budget by writing a random ID into it. It then closes all other budgets, which removes their claims. Finally
// it opens the budget only if its own claim is still there. Of two concurrent calls, at least one therefore notices the
// other. This needs no common API server, so it also works across clusters.
func (g Guard) Open(ctx context.Context, observe func(context.Context) Judge) (earliestClosedAt time.Time, err error) {
	all, errs := g.visit(func(g Guard, name string) (*budget, error) { return g.read(ctx, name) })
	results := outcome{errs: errs}
	toOpen, reasonsToClose := choose(all, observe(ctx), g.Now())
	claim, claimed := rand.Text(), false
	for _, b := range toOpen {
		if b.hold != nil && !b.switchedOff() {
			claimed = true
			if _, err := g.in(b.original.Cluster).write(ctx, b.Name, nil, g.claiming(claim)); err != nil {
				results.errs = append(results.errs, err)
			}
		}
	}
	// After a claim, earlier reads are stale: nil makes write read the budget again.
	stateIfCurrent := func(b *budget) *budget {
		if claimed {
			return nil
		}
		return b
	}
	for _, b := range all {
		if reason, ok := reasonsToClose[b]; ok {
			results.add(g.in(b.original.Cluster).write(ctx, b.Name, stateIfCurrent(b), g.closing(reason)))
		}
	}
	decide := g.opening(claim)
	if claimed || results.unknown() {
		if reason := results.recheck(ctx, observe, toOpen); reason != "" {
			decide = g.closing(reason)
		}
	}
	for _, b := range toOpen {
		results.add(g.in(b.original.Cluster).write(ctx, b.Name, stateIfCurrent(b), decide))
	}
	return results.since, errors.Join(results.errs...)
}

// hasUnknownBudget reports whether a budget that exists could not be read or closed, and so may be open.
func (o *outcome) unknown() bool {
	return slices.ContainsFunc(o.errs, func(err error) bool { return !errors.Is(err, errMissing) })
}

// recheck is called after the other budgets were closed. It returns why the budgets in toOpen must stay closed after
// all, or "" if they may open.
//
// It cannot miss an eviction that was granted earlier. That eviction is either still in its budget's
// status.disruptedPods, or its pod is terminating: the disruption controller removes the entry only after it has seen
// the deletion.
func (o *outcome) recheck(ctx context.Context, observe func(context.Context) Judge, toOpen []*budget) string {
	switch {
	case o.unknown():
		return whyUnknown
	case o.evicting || slices.ContainsFunc(toOpen, func(b *budget) bool { return len(b.Status.DisruptedPods) > 0 }):
		return whyEvicting
	}
	return observe(ctx)(settings(toOpen)...)
}

// decideToClaim returns a decide function for write that marks a closed budget with a claim.
func (g Guard) claiming(claim string) func(*budget) *hold {
	return func(b *budget) *hold {
		if b.hold == nil {
			return nil
		}
		h := g.closing(b.hold.Why)(b)
		if h != nil {
			h.Claim = claim
		}
		return h
	}
}

// decideToOpen returns a decide function for write that opens a budget, unless another writer has closed it or removed
// the claim.
func (g Guard) opening(claim string) func(*budget) *hold {
	return func(b *budget) *hold {
		if b.hold == nil || b.hold.Claim == claim || b.switchedOff() {
			return nil
		}
		return b.hold
	}
}

// chooseOpenBudgets returns the budgets to open, and the reason for closing each of the others. A budget whose guard is
// switched off is always open, so the other budgets open only if they are safe together with it.
func choose(all []*budget, checkSafety Judge, now time.Time) (open []*budget, closed map[*budget]string) {
	closed = map[*budget]string{}
	for _, b := range queue(all, now) {
		switch reason := checkSafety(b.original); {
		case b.switchedOff():
			open = append(open, b)
		case reason != "":
			closed[b] = reason
		case len(open) > 0 && checkSafety(append(settings(open), b.original)...) != "":
			closed[b] = whyTurn
		default:
			open = append(open, b)
		}
	}
	return open, closed
}

// sortByPriority orders budgets by their priority for being open. Open budgets come first during their turn, and last
// after it. Among closed budgets, the longest wait comes first.
func queue(all []*budget, now time.Time) []*budget {
	var unguarded, open, waiting []*budget
	var turnStartedAt time.Time // the start of the current turn
	for _, b := range all {
		switch {
		case b.switchedOff():
			unguarded = append(unguarded, b)
		case b.hold == nil:
			open = append(open, b)
		default:
			waiting = append(waiting, b)
			if b.hold.Queued.After(turnStartedAt) {
				turnStartedAt = b.hold.Queued
			}
		}
	}
	slices.SortStableFunc(waiting, func(a, b *budget) int { return a.hold.Since.Compare(b.hold.Since) })
	if turnStartedAt.IsZero() || now.Sub(turnStartedAt) < turnDuration {
		return slices.Concat(unguarded, open, waiting)
	}
	return slices.Concat(unguarded, waiting, open)
}

func settings(all []*budget) []Budget {
	out := make([]Budget, len(all))
	for i, b := range all {
		out[i] = b.original
	}
	return out
}
