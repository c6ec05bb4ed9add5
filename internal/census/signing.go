package census

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
)

const (
	// streak is the number of consecutive latest signatures that make a validator count as alive, regardless of
	// earlier misses. A new validator is often too late for its first blocks.
	streak = 3
	// minSilence is the number of commits without a vote after which a punctual member counts as stopped.
	minSilence = 2
)

// Alive reports whether a member of the consensus set is signing. That is true if its Streak is long enough. It is
// also true if the member has not Stopped, and has signed at least 90% of the latest commits in which it was a
// member.
func (c *Census) Alive(address string) bool {
	if c.Streak(address) >= streak {
		return true
	}
	var expected, signed int
	for _, k := range c.Commits {
		if _, member := k.Votes[address]; member {
			expected++
		}
		if k.Signed(address) {
			signed++
		}
	}
	return !c.Stopped(address) && expected > 0 && signed >= expected-expected/10
}

// Stopped reports whether a member is missing from more of the last commits than late votes explain.
func (c *Census) Stopped(address string) bool {
	return len(c.Commits) >= minSilence && !c.signedWithin(address, max(minSilence, c.silences[address]))
}

// Absent reports whether a member is missing blocks now. It is false for a member that has just returned, or has
// missed only one vote.
func (c *Census) Absent(address string) bool { return c.Streak(address) == 0 && !c.Alive(address) }

// SignedLast reports whether the latest commit has a member's signature.
func (c *Census) SignedLast(address string) bool { return c.signedWithin(address, 1) }

func (c *Census) signedWithin(address string, n int) bool {
	commits := c.evidence(address)
	return slices.ContainsFunc(commits[max(0, len(commits)-n):], func(k chain.Commit) bool { return k.Signed(address) })
}

// evidence returns the commits to check for a member's signatures: more of them if its votes may be late.
func (c *Census) evidence(address string) []chain.Commit {
	if c.MayBeLate(address) {
		return c.recent()
	}
	return c.Commits
}

// Joined reports whether a key became a member within the last commits.
func (c *Census) Joined(address string) bool {
	if len(c.Commits) == 0 {
		return false
	}
	_, before := c.Commits[0].Votes[address]
	_, now := c.Set.Find(address)
	return now && !before
}

// SignedLately reports whether a member has signed any of the last few commits. It is true for a
// validator that misses too many votes to be Alive, which an outage could still get jailed.
func (c *Census) SignedLately(address string) bool {
	const few = 5
	return c.Alive(address) || c.signedWithin(address, max(few, c.silences[address]))
}

// ProofBlocks returns how many consecutive blocks a validator must sign to count as verified. It is
// spec.safety.signedBlocks, limited to the Window of commits that a census reads.
func ProofBlocks(n *v1alpha1.ValidatorNetwork) int {
	return min(int(n.Spec.Safety.SignedBlocks), Window)
}

// DescribeStreak names a Streak of n signatures for users.
func (c *Census) DescribeStreak(n int) string {
	if len(c.silences) > 0 {
		return fmt.Sprintf("%d recent blocks", n)
	}
	return fmt.Sprintf("%d blocks in a row", n)
}

// Streak returns how many of the latest commits a validator has signed without an interruption. If it may be
// late, only a gap that late votes do not explain is an interruption.
func (c *Census) Streak(address string) int { return c.SignedSince(address, math.MinInt64) }

// SignedSince is like Streak, but counts only commits above a height.
func (c *Census) SignedSince(address string, height int64) int {
	n, _ := c.streakAbove(address, height)
	return n
}

// StreakStart returns the height at which a validator's Streak begins; 0 if it has none.
func (c *Census) StreakStart(address string) int64 {
	_, first := c.streakAbove(address, 0)
	return first
}

func (c *Census) streakAbove(address string, height int64) (n int, first int64) {
	gap := 0
	for _, k := range slices.Backward(c.evidence(address)) {
		if _, member := k.Votes[address]; !member || k.Height <= height {
			break
		}
		if k.Signed(address) {
			n, first, gap = n+1, k.Height, 0
			continue
		}
		gap++
		if gap >= c.silences[address] {
			break
		}
	}
	return n, first
}

// Proven reports whether a member is Alive, and has signed n of the latest commits since its process started at
// began. Alive is enough if the process started before all of those commits, or if the chain reports no block
// times.
func (c *Census) Proven(address string, began time.Time, n int) bool {
	if !c.Alive(address) {
		return false
	}
	var since, signed int
	commits := c.evidence(address)
	for _, k := range commits {
		if k.Time.IsZero() || k.Time.After(began) {
			since++
			if k.Signed(address) {
				signed++
			}
		}
	}
	return signed >= n || since == len(commits)
}

// Out returns for how many of the latest consecutive commits a key was outside the validator set.
func (c *Census) Out(address string) (n int) {
	for i := len(c.Commits) - 1; i >= 0; i-- {
		if _, ok := c.Commits[i].Votes[address]; ok {
			break
		}
		n++
	}
	return n
}
