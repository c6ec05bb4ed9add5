package census

import (
	"fmt"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// tellFrom is from when on a wait is worth an estimate.
const tellFrom = 15 * time.Second

// Takes says how long so many blocks take, such as "; 7 blocks, about 7 min"; it is empty
// when that is a moment.
func (c *Census) Takes(blocks int) string {
	took := time.Duration(blocks) * c.Interval
	if took < tellFrom {
		return ""
	}
	return "; " + Blocks(blocks, c.Interval)
}

// Blocks says how long so many blocks of an interval take, such as "7 blocks, about 7 min".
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

// Lasts is how long some blocks take at least. The median ignores a short pause, which Interval includes.
func (c *Census) Lasts(blocks int64) time.Duration {
	interval := c.Interval
	if gaps := slices.Sorted(slices.Values(chain.Gaps(c.Commits))); len(gaps) > 0 && gaps[len(gaps)/2] > 0 {
		interval = min(interval, gaps[len(gaps)/2])
	}
	return time.Duration(blocks) * interval
}

// BlocksIn is how many blocks pass in a time, at the pace of Lasts. Interval must be known.
func (c *Census) BlocksIn(d time.Duration) int64 { return int64(d / c.Lasts(1)) }
