package upgrade

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

const (
	// votingBlocks is the shortest voting period, in blocks, that leaves time to vote after the proposal is included.
	votingBlocks = 4
	// leadTime and leadBlocks are the margin for getting the proposal included, and for preparing the upgrade after
	// the vote.
	leadTime   = 10 * time.Second
	leadBlocks = 10
)

// blockTimes returns the shortest and the usual time between the recent blocks. Blocks are slower for
// a while after a restart, so the usual time is the median if that is below the average.
func blockTimes(c *census.Census) (fastest, usual time.Duration) {
	var gaps []time.Duration
	for i := 1; i < len(c.Commits); i++ {
		gap := c.Commits[i].Time.Sub(c.Commits[i-1].Time)
		gaps = append(gaps, max(gap, c.Interval/3)) // header times jitter
	}
	if len(gaps) == 0 {
		return c.Interval, c.Interval
	}
	slices.Sort(gaps)
	return min(c.Interval, gaps[0]), min(c.Interval, gaps[(len(gaps)-1)/2])
}

// proposedHeight returns a height that the chain reaches only after the vote, because x/upgrade rejects a past
// height. The default height assumes the fastest block time. A height that the user specifies is checked only
// against the usual block time.
func proposedHeight(c *census.Census, period time.Duration, t Target) (int64, error) {
	if c.Interval <= 0 {
		return 0, fault.New(fault.Transient, "the chain has too few blocks to measure its block time")
	}
	fastest, usual := blockTimes(c)
	if period < votingBlocks*fastest {
		return 0, fault.New(fault.Refused, "the voting period of %s is shorter than the %d blocks that the votes may need",
			period, votingBlocks).
			Hint("%s", voteManually(t))
	}
	earliest := c.Height + int64((period+leadTime)/usual) + leadBlocks
	if t.Height != 0 && int64(t.Height) < earliest {
		return 0, fault.New(fault.Refused, "the chain may reach height %d before the voting period of %s ends", t.Height, period).
			Hint("omit the height, or specify a height well above %d", earliest)
	}
	safe := c.Height + int64((period+period/10+leadTime)/fastest) + leadBlocks
	return cmp.Or(int64(t.Height), safe), nil
}

// describeHeight explains a result of proposedHeight: how long after the vote the chain reaches it, and on what
// assumption.
func describeHeight(c *census.Census, period time.Duration, t Target, height int64) string {
	fastest, usual := blockTimes(c)
	after := census.Blocks(int(height-c.Height-int64(period/usual)), usual) + ", after the vote"
	if t.Height != 0 {
		return fmt.Sprintf("%s at %s per block; the proposal fails if the chain passes it during the vote",
			after, usual.Round(time.Millisecond))
	}
	return fmt.Sprintf("%s; it allows for a 10%% longer vote at the fastest recent block time, %s; for a long vote, set --height",
		after, fastest.Round(time.Millisecond))
}
