package census

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// This file finds members that sign, but so few blocks that x/slashing will jail them.

// slashingWindowLife is how long a Taker caches the slashing parameters, which only governance changes.
const slashingWindowLife = time.Minute

// slashingWindow holds the cached parameters of x/slashing.
type slashingWindow struct {
	chain.Downtime
	read time.Time
}

// persistentMissShare returns the share of commits that a member's current pod regularly misses; 0 if it has only
// had isolated outages.
func (c *Census) persistentMissShare(v Validator) float64 {
	if v.Member == nil || v.Pod == nil {
		return 0
	}
	commits := notBefore(c.history, v.Pod.CreationTimestamp.Time)
	a := attendanceBy(chain.Commit.Voted, commits, v.Identity.Address) // x/slashing also accepts a vote for nil
	if a.gaps < lateGaps || a.commits < HistoryWindow/2 {
		return 0
	}
	return a.withoutLongestGap().missedShare()
}

// missesTooMany returns a message if the member misses enough blocks to be jailed eventually. It is empty
// otherwise, or if the limits are unknown.
func (c *Census) missesTooMany(v Validator) string {
	limit := c.Slashing
	if limit.Window == 0 || c.persistentMissShare(v) <= float64(limit.Allowed)/float64(limit.Window) {
		return ""
	}
	return fmt.Sprintf("the validator signs too few blocks: the chain jails it unless it signs %d of every %d",
		limit.Window-limit.Allowed, limit.Window)
}

// readSlashingWindow sets Slashing if a validator of this network keeps missing commits. A failed query keeps the last answer.
func (t *Taker) readSlashingWindow(ctx context.Context, c *Census) {
	reporter, reports := t.Adapter.(chain.DowntimeReporter)
	i := slices.IndexFunc(c.Validators, func(v Validator) bool { return c.persistentMissShare(v) > 0 })
	if !reports || i < 0 {
		return
	}
	known, _ := t.slashing.Load().(slashingWindow)
	if time.Since(known.read) > slashingWindowLife {
		ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
		defer cancel()
		if d, err := reporter.Downtime(ctx, c.Validators[i].Identity); err == nil {
			known = slashingWindow{chain.Downtime{Allowed: d.Allowed, Window: d.Window}, time.Now()}
			t.slashing.Store(known)
		}
	}
	c.Slashing = known.Downtime
}
