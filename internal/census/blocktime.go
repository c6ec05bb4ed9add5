package census

import (
	"fmt"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// minEstimatedWait is the shortest wait for which an estimate is printed.
const minEstimatedWait = 15 * time.Second

// Takes returns a message suffix with the duration of some blocks, such as "; 7 blocks, about 7 min". It is empty
// for a short wait.
func (c *Census) Takes(blocks int) string {
	took := time.Duration(blocks) * c.Interval
	if took < minEstimatedWait {
		return ""
	}
	return "; " + Blocks(blocks, c.Interval)
}

// Blocks formats the duration of n blocks, such as "7 blocks, about 7 min".
func Blocks(n int, interval time.Duration) string {
	word := "blocks"
	if n == 1 {
		word = "block"
	}
	took := time.Duration(n) * interval
	switch {
	case took < 99*time.Second:
		return fmt.Sprintf("%d %s, about %.0f s", n, word, took.Seconds())
	case took < 99*time.Minute:
		return fmt.Sprintf("%d %s, about %.0f min", n, word, took.Minutes())
	}
	return fmt.Sprintf("%d %s, about %.1f h", n, word, took.Hours())
}

// Lasts returns a lower estimate of the duration of some blocks. It uses the median block interval if that is
// shorter, because a pause inflates the average.
func (c *Census) Lasts(blocks int64) time.Duration {
	interval := c.Interval
	if gaps := slices.Sorted(slices.Values(chain.Gaps(c.Commits))); len(gaps) > 0 && gaps[len(gaps)/2] > 0 {
		interval = min(interval, gaps[len(gaps)/2])
	}
	return time.Duration(blocks) * interval
}

// BlocksIn returns how many blocks are produced in d, at the rate that Lasts uses. Interval must not be zero.
func (c *Census) BlocksIn(d time.Duration) int64 { return int64(d / c.Lasts(1)) }
