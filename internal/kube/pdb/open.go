package pdb

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"
)

// Judge returns why it is unsafe to allow evictions under the given budgets at the same time, or "" if it is safe.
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
// Open returns the time at which the earliest closed budget was closed, or zero if all are open, and all errors joined.
//
// The watcher and the CronJob may call Open concurrently, and no write is atomic across two budgets. So Open first
// marks a closed budget with a random claim. It then closes all other budgets, which removes their claims. Finally it
// opens the budget only if its claim is still there. Of two concurrent calls, at least one therefore sees the other.
// This needs no common API server, so it also works across clusters.
func (g Guard) Open(ctx context.Context, observe func(context.Context) Judge) (since time.Time, err error) {
	all, errs := g.visit(func(g Guard, name string) (*budget, error) { return g.read(ctx, name) })
	r := outcome{errs: errs}
	open, closed := choose(all, observe(ctx), g.Now())
	claim, claimed := rand.Text(), false
	for _, b := range open {
		if b.hold != nil && !b.switchedOff() {
			claimed = true
			if _, err := g.in(b.original.Cluster).write(ctx, b.Name, nil, g.claiming(claim)); err != nil {
				r.errs = append(r.errs, err)
			}
		}
	}
	// After a claim, earlier reads are stale: nil makes write read the budget again.
	known := func(b *budget) *budget {
		if claimed {
			return nil
		}
		return b
	}
	for _, b := range all {
		if why, ok := closed[b]; ok {
			r.add(g.in(b.original.Cluster).write(ctx, b.Name, known(b), g.closing(why)))
		}
	}
	decide := g.opening(claim)
	if claimed || r.unknown() {
		if why := r.recheck(ctx, observe, open); why != "" {
			decide = g.closing(why)
		}
	}
	for _, b := range open {
		r.add(g.in(b.original.Cluster).write(ctx, b.Name, known(b), decide))
	}
	return r.since, errors.Join(r.errs...)
}

// unknown reports whether a budget that exists could not be read or closed, and so may be open.
func (o *outcome) unknown() bool {
	return slices.ContainsFunc(o.errs, func(err error) bool { return !errors.Is(err, errMissing) })
}

// recheck returns why the chosen budgets must stay closed after all, now that the others are
// closed. An eviction that was granted before is still in its budget's status, or shows in its pod:
// the disruption controller removes the entry only after it has seen the deletion.
func (o *outcome) recheck(ctx context.Context, observe func(context.Context) Judge, open []*budget) string {
	switch {
	case o.unknown():
		return whyUnknown
	case o.evicting || slices.ContainsFunc(open, func(b *budget) bool { return len(b.Status.DisruptedPods) > 0 }):
		return whyEvicting
	}
	return observe(ctx)(settings(open)...)
}

// claiming returns a decide function for write that marks a closed budget with a claim.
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

// opening returns a decide function for write that opens a budget, unless another writer has closed it or removed the
// claim.
func (g Guard) opening(claim string) func(*budget) *hold {
	return func(b *budget) *hold {
		if b.hold == nil || b.hold.Claim == claim || b.switchedOff() {
			return nil
		}
		return b.hold
	}
}

// choose returns the budgets that are to be open, and why each other one is closed. A
// budget whose guard is switched off is open in any case, and uses up the margin first.
func choose(all []*budget, judge Judge, now time.Time) (open []*budget, closed map[*budget]string) {
	closed = map[*budget]string{}
	for _, b := range queue(all, now) {
		switch why := judge(b.original); {
		case b.switchedOff():
			open = append(open, b)
		case why != "":
			closed[b] = why
		case len(open) > 0 && judge(append(settings(open), b.original)...) != "":
			closed[b] = whyTurn
		default:
			open = append(open, b)
		}
	}
	return open, closed
}

// queue orders budgets by their priority for being open. Open budgets come first during their turn, and last after it.
// Among closed budgets, the longest wait comes first.
func queue(all []*budget, now time.Time) []*budget {
	var off, open, waiting []*budget
	var began time.Time // the start of the current turn
	for _, b := range all {
		switch {
		case b.switchedOff():
			off = append(off, b)
		case b.hold == nil:
			open = append(open, b)
		default:
			waiting = append(waiting, b)
			if b.hold.Queued.After(began) {
				began = b.hold.Queued
			}
		}
	}
	slices.SortStableFunc(waiting, func(a, b *budget) int { return a.hold.Since.Compare(b.hold.Since) })
	if began.IsZero() || now.Sub(began) < turnDuration {
		return slices.Concat(off, open, waiting)
	}
	return slices.Concat(off, waiting, open)
}

func settings(all []*budget) []Budget {
	out := make([]Budget, len(all))
	for i, b := range all {
		out[i] = b.original
	}
	return out
}
