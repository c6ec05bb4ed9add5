package census

import (
	"fmt"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// This file converts between numbers of blocks and durations. It uses the block times in a Census.

// minEstimatedWait is the shortest wait for which an estimate is printed.
const minEstimatedWait = 15 * time.Second

// WaitEstimateSuffix returns the end of a progress message, which estimates how long the blocks will take. For example:
// "; 7 blocks, about 7 min". It is empty for a short wait.
func (c *Census) WaitEstimateSuffix(blocks int) string {
	duration := time.Duration(blocks) * c.BlockInterval
	if duration < minEstimatedWait {
		return ""
	}
	return "; " + FormatBlocks(blocks, c.BlockInterval)
}

// FormatBlocks formats a number of blocks with their duration, such as "7 blocks, about 7 min".
func FormatBlocks(count int, interval time.Duration) string {
	noun := "blocks"
	if count == 1 {
		noun = "block"
	}
	duration := time.Duration(count) * interval
	switch {
	case duration < 99*time.Second:
		return fmt.Sprintf("%d %s, about %.0f s", count, noun, duration.Seconds())
	case duration < 99*time.Minute:
		return fmt.Sprintf("%d %s, about %.0f min", count, noun, duration.Minutes())
	}
	return fmt.Sprintf("%d %s, about %.1f h", count, noun, duration.Hours())
}

// DurationOfBlocks estimates how long the chain takes to produce a number of blocks, and errs on the short side. It
// uses the median block interval if that is shorter than the average, because one long pause inflates the average.
func (c *Census) DurationOfBlocks(blocks int64) time.Duration {
	interval := c.BlockInterval
	if gaps := slices.Sorted(slices.Values(chain.BlockIntervals(c.Commits))); len(gaps) > 0 && gaps[len(gaps)/2] > 0 {
		interval = min(interval, gaps[len(gaps)/2])
	}
	return time.Duration(blocks) * interval
}

// BlocksIn returns how many blocks the chain produces in a duration, at the rate that DurationOfBlocks uses.
// BlockInterval must not be zero.
func (c *Census) BlocksIn(duration time.Duration) int64 {
	return int64(duration / c.DurationOfBlocks(1))
}
