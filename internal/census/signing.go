package census

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
)

// This file decides from the latest commits whether a validator is signing. The commits are part of a Census, the
// observed state of the pods and the chain at one moment. On a fast chain, a healthy validator's vote may arrive too
// late for a commit. For such validators, Census.stopThresholds has the number of missed commits in a row that means
// a real stop.

const (
	// minLiveStreak is the number of consecutive latest signatures that make a validator count as live, regardless of
	// earlier misses. A new validator often misses its first blocks.
	streak = 3
	// minStopThreshold is the number of missed commits in a row after which a validator that is never late counts as
	// stopped.
	minSilence = 2
)

// CountsAsLive reports whether a validator in the consensus set signs reliably enough to count toward the quorum.
// That is true if it has signed the last minLiveStreak commits. It is also true if the validator has not stopped
// signing, and has signed at least 90% of the latest commits for which it was in the set.
func (c *Census) Alive(address string) bool {
	if c.Streak(address) >= streak {
		return true
	}
	var expected, signed int
	for _, commit := range c.Commits {
		if _, inSet := commit.Votes[address]; inSet {
			expected++
		}
		if commit.Signed(address) {
			signed++
		}
	}
	return !c.Stopped(address) && expected > 0 && signed >= expected-expected/10
}

// HasStoppedSigning reports whether a validator is missing from more of the last commits than late votes explain.
func (c *Census) Stopped(address string) bool {
	return len(c.Commits) >= minSilence && !c.signedWithin(address, max(minSilence, c.silences[address]))
}

// IsMissingBlocks reports whether a validator is missing blocks now. It is false for a validator that has just
// returned, or has missed only one vote.
func (c *Census) Absent(address string) bool { return c.Streak(address) == 0 && !c.Alive(address) }

// SignedLastCommit reports whether the latest commit has a validator's signature.
func (c *Census) SignedLast(address string) bool { return c.signedWithin(address, 1) }

func (c *Census) signedWithin(address string, commitCount int) bool {
	commits := c.evidence(address)
	return slices.ContainsFunc(commits[max(0, len(commits)-commitCount):], func(k chain.Commit) bool { return k.Signed(address) })
}

// commitsToCheck returns the commits to check for a validator's signatures: more of them if its votes may be late.
func (c *Census) evidence(address string) []chain.Commit {
	if c.MayBeLate(address) {
		return c.recent()
	}
	return c.Commits
}

// JoinedRecently reports whether a validator has entered the consensus set within the last commits.
func (c *Census) Joined(address string) bool {
	if len(c.Commits) == 0 {
		return false
	}
	_, wasInSet := c.Commits[0].Votes[address]
	_, isInSet := c.Set.Find(address)
	return isInSet && !wasInSet
}

// SignedRecently reports whether a validator has signed any of the last few commits. Unlike CountsAsLive, it is true
// for a validator that misses many votes. An outage could still get such a validator jailed.
func (c *Census) SignedLately(address string) bool {
	const recentCommits = 5
	return c.Alive(address) || c.signedWithin(address, max(recentCommits, c.silences[address]))
}

// RequiredSignedBlocks returns how many consecutive blocks a validator must sign to count as verified. It is
// spec.safety.signedBlocks, limited to the CommitWindow commits that a census reads.
func ProofBlocks(vnet *v1alpha1.ValidatorNetwork) int {
	return min(int(vnet.Spec.Safety.SignedBlocks), Window)
}

// DescribeStreak words a number of required signatures for users. It avoids "in a row" if late votes are tolerated.
func (c *Census) DescribeStreak(count int) string {
	if len(c.silences) > 0 {
		return fmt.Sprintf("%d recent blocks", count)
	}
	return fmt.Sprintf("%d blocks in a row", count)
}

// SigningStreak returns how many of the latest commits a validator has signed without an interruption. If the
// validator's votes may be late, only a gap that reaches its stop threshold is an interruption.
func (c *Census) Streak(address string) int { return c.SignedSince(address, math.MinInt64) }

// SigningStreakAbove is like SigningStreak, but counts only commits above a height.
func (c *Census) SignedSince(address string, height int64) int {
	count, _ := c.streakAbove(address, height)
	return count
}

// StreakStartHeight returns the height at which a validator's SigningStreak begins; 0 if it has no streak.
func (c *Census) StreakStart(address string) int64 {
	_, first := c.streakAbove(address, 0)
	return first
}

func (c *Census) streakAbove(address string, height int64) (count int, startHeight int64) {
	gap := 0
	for _, commit := range slices.Backward(c.evidence(address)) {
		if _, inSet := commit.Votes[address]; !inSet || commit.Height <= height {
			break
		}
		if commit.Signed(address) {
			count, startHeight, gap = count+1, commit.Height, 0
			continue
		}
		gap++
		if gap >= c.silences[address] {
			break
		}
	}
	return count, startHeight
}

// HasSignedSinceStart reports whether a validator counts as live, and has signed at least required commits since its
// process started at startedAt. Counting as live is enough if the process started before all known commits, or if the
// chain reports no block times.
func (c *Census) Proven(address string, startedAt time.Time, required int) bool {
	if !c.Alive(address) {
		return false
	}
	var commitsSinceStart, signed int
	commits := c.evidence(address)
	for _, commit := range commits {
		if commit.Time.IsZero() || commit.Time.After(startedAt) {
			commitsSinceStart++
			if commit.Signed(address) {
				signed++
			}
		}
	}
	return signed >= required || commitsSinceStart == len(commits)
}

// CommitsOutsideSet returns for how many of the latest consecutive commits a key was outside the validator set.
func (c *Census) Out(address string) (count int) {
	for i := len(c.Commits) - 1; i >= 0; i-- {
		if _, ok := c.Commits[i].Votes[address]; ok {
			break
		}
		count++
	}
	return count
}
