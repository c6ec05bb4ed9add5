package census

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
)

// This file decides from the latest commits whether a validator is signing. The commits are part of a Census. On a fast
// chain, a healthy validator's vote may arrive too late for a commit. For such validators, Census.stopThresholds has
// the number of missed commits in a row that means a real stop.

const (
	// minLiveStreak is how many of the latest commits a validator must have signed to count as live regardless of
	// earlier misses. Without this rule, the first blocks that a new validator often misses would count against it.
	minLiveStreak = 3
	// minStopThreshold is the number of missed commits in a row after which a validator that is never late counts as
	// stopped.
	minStopThreshold = 2
)

// CountsAsLive reports whether a validator in the consensus set signs reliably enough to count toward the quorum.
// That is true if it has signed the last minLiveStreak commits. It is also true if the validator has not stopped
// signing, and has signed at least 90% of the latest commits for which it was in the set.
func (c *Census) CountsAsLive(address string) bool {
	if c.SigningStreak(address) >= minLiveStreak {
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
	return !c.HasStoppedSigning(address) && expected > 0 && signed >= expected-expected/10
}

// HasStoppedSigning reports whether a validator is missing from more of the last commits than late votes explain.
func (c *Census) HasStoppedSigning(address string) bool {
	return len(c.Commits) >= minStopThreshold && !c.signedWithin(address, max(minStopThreshold, c.stopThresholds[address]))
}

// IsMissingBlocks reports whether a validator is missing blocks now. It is false for a validator that has just resumed
// signing, or has missed only one vote.
func (c *Census) IsMissingBlocks(address string) bool {
	return c.SigningStreak(address) == 0 && !c.CountsAsLive(address)
}

// SignedLastCommit reports whether the latest commit has a validator's signature.
func (c *Census) SignedLastCommit(address string) bool { return c.signedWithin(address, 1) }

func (c *Census) signedWithin(address string, commitCount int) bool {
	commits := c.commitsToCheck(address)
	return slices.ContainsFunc(commits[max(0, len(commits)-commitCount):], func(k chain.Commit) bool { return k.Signed(address) })
}

// commitsToCheck returns the commits to check for a validator's signatures: more of them if its votes may be late.
func (c *Census) commitsToCheck(address string) []chain.Commit {
	if c.ToleratesLateVotes(address) {
		return c.allCommits()
	}
	return c.Commits
}

// JoinedRecently reports whether a validator has entered the consensus set within the last commits.
func (c *Census) JoinedRecently(address string) bool {
	if len(c.Commits) == 0 {
		return false
	}
	_, wasInSet := c.Commits[0].Votes[address]
	_, isInSet := c.ConsensusSet.Find(address)
	return isInSet && !wasInSet
}

// SignedRecently reports whether a validator has signed any of the last few commits. Unlike CountsAsLive, it is true
// for a validator that misses many votes. An outage could still get such a validator jailed.
func (c *Census) SignedRecently(address string) bool {
	const recentCommits = 5
	return c.CountsAsLive(address) || c.signedWithin(address, max(recentCommits, c.stopThresholds[address]))
}

// RequiredSignedBlocks returns how many consecutive blocks a validator must sign to count as verified. It is
// spec.safety.signedBlocks, limited to the CommitWindow commits that a census reads.
func RequiredSignedBlocks(vnet *v1alpha1.ValidatorNetwork) int {
	return min(int(vnet.Spec.Safety.SignedBlocks), CommitWindow)
}

// DescribeStreak formats a number of required signatures for a message, as in "5 blocks in a row". If late votes are
// tolerated, the blocks need not be consecutive, so the text is "5 recent blocks".
func (c *Census) DescribeStreak(count int) string {
	if len(c.stopThresholds) > 0 {
		return fmt.Sprintf("%d recent blocks", count)
	}
	return fmt.Sprintf("%d blocks in a row", count)
}

// SigningStreak returns how many of the latest commits a validator has signed without an interruption. If the
// validator's votes may be late, missed commits are an interruption only if their number in a row reaches the
// validator's entry in Census.stopThresholds.
func (c *Census) SigningStreak(address string) int {
	return c.SigningStreakAbove(address, math.MinInt64)
}

// SigningStreakAbove is like SigningStreak, but counts only commits above a height.
func (c *Census) SigningStreakAbove(address string, height int64) int {
	count, _ := c.streakAbove(address, height)
	return count
}

// StreakStartHeight returns the height at which a validator's SigningStreak begins; 0 if it has no streak.
func (c *Census) StreakStartHeight(address string) int64 {
	_, first := c.streakAbove(address, 0)
	return first
}

func (c *Census) streakAbove(address string, height int64) (count int, startHeight int64) {
	gap := 0
	for _, commit := range slices.Backward(c.commitsToCheck(address)) {
		if _, inSet := commit.Votes[address]; !inSet || commit.Height <= height {
			break
		}
		if commit.Signed(address) {
			count, startHeight, gap = count+1, commit.Height, 0
			continue
		}
		gap++
		if gap >= c.stopThresholds[address] {
			break
		}
	}
	return count, startHeight
}

// HasSignedSinceStart reports whether a validator counts as live, and has signed the required number of commits since
// its process started at startedAt.
//
// The signatures are not counted if the process started before all commits of the census, or if the chain reports no
// block times. The validator then only has to count as live.
func (c *Census) HasSignedSinceStart(address string, startedAt time.Time, required int) bool {
	if !c.CountsAsLive(address) {
		return false
	}
	var commitsSinceStart, signed int
	commits := c.commitsToCheck(address)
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

// CommitsOutsideSet counts the commits since a key was last in the validator set. It looks only at Census.Commits.
func (c *Census) CommitsOutsideSet(address string) (count int) {
	for _, commit := range slices.Backward(c.Commits) {
		if _, ok := commit.Votes[address]; ok {
			break
		}
		count++
	}
	return count
}
