package census

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// This file finds validators that sign, but so few blocks that x/slashing will jail them. It uses the recent commits in
// a Census. A gap is a series of consecutive commits without the validator's vote.

// slashingWindowTTL is how long a Collector caches the slashing parameters, which only governance changes.
const slashingWindowTTL = time.Minute

// slashingWindow holds the cached parameters of x/slashing.
type slashingWindow struct {
	chain.Downtime
	readAt time.Time
}

// persistentMissShare returns the share of commits that a validator's current pod regularly misses; 0 if it has only
// had isolated outages.
func (c *Census) persistentMissShare(validator Validator) float64 {
	if validator.SetEntry == nil || validator.Pod == nil {
		return 0
	}
	commits := commitsSince(c.history, validator.Pod.CreationTimestamp.Time)
	// Use Voted and not Signed, because x/slashing does not count a vote for nil (for no block) as a miss.
	stats := voteStatsBy(chain.Commit.Voted, commits, validator.Identity.Address)
	// A few gaps, or a short sample, do not show a pattern.
	if stats.gaps < minLateGaps || stats.commits < HistoryWindow/2 {
		return 0
	}
	// The longest gap may be a single outage, such as a restart.
	return stats.withoutLongestGap().missedShare()
}

// describeExcessiveMisses returns a message if the validator misses enough blocks to be jailed eventually. It is empty
// otherwise, or if the limits are unknown.
func (c *Census) describeExcessiveMisses(validator Validator) string {
	limit := c.Slashing
	if limit.Window == 0 || c.persistentMissShare(validator) <= float64(limit.Allowed)/float64(limit.Window) {
		return ""
	}
	return fmt.Sprintf("the validator signs too few blocks: the chain jails it unless it signs %d of every %d",
		limit.Window-limit.Allowed, limit.Window)
}

// readSlashingWindow sets Census.Slashing if a validator of this network keeps missing commits. If the query fails,
// the cached parameters are used.
func (col *Collector) readSlashingWindow(ctx context.Context, census *Census) {
	reporter, isReporter := col.Adapter.(chain.DowntimeReporter)
	i := slices.IndexFunc(census.Validators, func(v Validator) bool { return census.persistentMissShare(v) > 0 })
	if !isReporter || i < 0 {
		return
	}
	cached, _ := col.slashing.Load().(slashingWindow)
	if time.Since(cached.readAt) > slashingWindowTTL {
		ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
		defer cancel()
		if downtime, err := reporter.Downtime(ctx, census.Validators[i].Identity); err == nil {
			cached = slashingWindow{chain.Downtime{Allowed: downtime.Allowed, Window: downtime.Window}, time.Now()}
			col.slashing.Store(cached)
		}
	}
	census.Slashing = cached.Downtime
}
