package census

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// A proposer includes only the votes that it has received in time, so on a fast chain, many commits lack the votes of
// healthy validators. This file distinguishes such late votes from an outage.
//
// A gap is a series of consecutive commits without a validator's vote. From the gaps in the recent commits of a Census,
// the file derives each validator's stop threshold: the gap length at which the validator counts as stopped.

const (
	// HistoryWindow is the number of commits from which a validator's usual share of missed votes is estimated.
	HistoryWindow = 60
	// MaxMissedCommits is the number of commits in a row without a vote after which every validator counts as stopped.
	MaxMissedCommits = 20
	// minLateGaps and maxShortGap define "often late": the validator has at least minLateGaps gaps of at most
	// maxShortGap commits each. This excludes a restart, which leaves only one gap, and a crash loop, which leaves
	// longer gaps.
	minLateGaps, maxShortGap = 3, 4
	// minChainLateShare is a share of all votes on the chain. If at least this share is late, lateness is normal for
	// the chain, and is tolerated from every validator.
	minChainLateShare = 0.04
	// falseAlarmProbability is the accepted probability that a healthy validator counts as stopped.
	falseAlarmProbability = 1e-4
)

// voteStats counts a validator's votes between its first and its last signature. Gaps of MaxMissedCommits or more are
// outages, and are not counted.
type voteStats struct {
	commits, missed int // missed counts the commits without the validator's vote
	gaps, shortGaps int // shortGaps counts the gaps of at most maxShortGap commits
	longestGap      int
}

func voteStatsOf(commits []chain.Commit, address string) voteStats {
	return voteStatsBy(chain.Commit.Signed, commits, address)
}

// voteStatsBy is like voteStatsOf, but hasVote decides what counts as a vote.
func voteStatsBy(hasVote func(chain.Commit, string) bool, commits []chain.Commit, address string) (stats voteStats) {
	gap := 0
	for _, commit := range commits {
		_, inSet := commit.Votes[address]
		switch {
		case !inSet:
			gap = 0
		case !hasVote(commit, address):
			gap++
		default:
			stats.addSignature(gap)
			gap = 0
		}
	}
	return stats
}

// addSignature counts a signature and the gap before it.
func (vs *voteStats) addSignature(gap int) {
	if vs.commits > 0 && gap > 0 && gap < MaxMissedCommits {
		vs.commits, vs.missed, vs.gaps = vs.commits+gap, vs.missed+gap, vs.gaps+1
		vs.longestGap = max(vs.longestGap, gap)
		if gap <= maxShortGap {
			vs.shortGaps++
		}
	}
	vs.commits++
}

// withoutLongestGap removes the longest gap from the counts, because one gap may be a short outage, such as a
// restart.
func (vs voteStats) withoutLongestGap() voteStats {
	vs.commits -= vs.longestGap
	vs.missed -= vs.longestGap
	return vs
}

func (vs voteStats) isOftenLate() bool { return vs.shortGaps >= minLateGaps }

func (vs voteStats) missedShare() float64 { return float64(vs.missed) / float64(max(vs.commits, 1)) }

// stopThreshold returns how many missed commits in a row are too many to be explained by late votes.
func (vs voteStats) stopThreshold() int {
	// A slow node misses its votes in bursts, so a miss is more likely right after another miss. Use the higher of two
	// estimates: the overall share of misses, and the share of misses that another miss follows.
	return shortestUnlikelyGap(max(vs.missedShare(), float64(vs.missed-vs.gaps)/float64(vs.missed)))
}

// shortestUnlikelyGap returns the length of the shortest gap whose probability is below falseAlarmProbability. The
// result is at most MaxMissedCommits. continueProbability is the probability that a gap extends to the next commit.
func shortestUnlikelyGap(continueProbability float64) int {
	return min(MaxMissedCommits, int(math.Ceil(math.Log(falseAlarmProbability)/math.Log(continueProbability))))
}

// lateVotesOf measures how common late votes are among the given validators. It counts the commits of all of them, but
// the misses only of those that are often late. The other validators' misses are taken to be outages.
func lateVotesOf(commits []chain.Commit, validators []chain.SetMember) (total voteStats) {
	for _, m := range validators {
		stats := voteStatsOf(commits, m.Address)
		total.commits += stats.commits
		if stats.isOftenLate() {
			total.missed += stats.missed
			total.gaps += stats.gaps
		}
	}
	return total
}

// SetHistory stores up to HistoryWindow commits, sets Commits to the latest of them, and derives each validator's
// stop threshold. ConsensusSet must be filled in first.
func (c *Census) SetHistory(commits []chain.Commit) {
	c.history = commits[max(0, len(commits)-HistoryWindow):]
	c.Commits = commits[max(0, len(commits)-CommitWindow):]
	c.stopThresholds = map[string]int{}
	chainStats := lateVotesOf(c.history, c.ConsensusSet.Members)
	for _, setEntry := range c.ConsensusSet.Members {
		if stats := voteStatsOf(c.history, setEntry.Address); stats.isOftenLate() {
			c.stopThresholds[setEntry.Address] = stats.stopThreshold()
		}
		// Apply the chain-wide tolerance too: a new validator has no history, and a short sample may show no late
		// votes by chance.
		if chainStats.missedShare() >= minChainLateShare {
			c.stopThresholds[setEntry.Address] = max(c.stopThresholds[setEntry.Address], chainStats.stopThreshold())
		}
	}
}

// commitsSince returns the commits at or after a time. It returns all commits if the chain reports no block times.
func commitsSince(commits []chain.Commit, start time.Time) []chain.Commit {
	i := slices.IndexFunc(commits, func(k chain.Commit) bool { return k.Time.IsZero() || !k.Time.Before(start) })
	if i < 0 {
		return nil
	}
	return commits[i:]
}

// allCommits returns all commits that the census has read.
func (c *Census) allCommits() []chain.Commit {
	if len(c.history) > 0 {
		return c.history
	}
	return c.Commits
}

// ToleratesLateVotes reports whether the commits are expected to lack some votes of a healthy validator.
func (c *Census) ToleratesLateVotes(address string) bool { return c.stopThresholds[address] > 0 }

// UsualMissShare returns the share of commits that a validator misses while it runs; 0 unless it is often late.
func (c *Census) UsualMissShare(address string) float64 {
	if stats := voteStatsOf(c.history, address); stats.isOftenLate() {
		return stats.missedShare()
	}
	return 0
}

// WithConfirmedPower returns a copy of the census whose live power excludes often-late validators that signed neither
// of the last two commits. Suppose that a validator's stop threshold is 8, and that it has missed the last 3 commits.
// It still counts as live, but it may have stopped. A change that needs a quorum must therefore not rely on its power.
func (c *Census) WithConfirmedPower() *Census {
	confirmed := *c
	for _, setEntry := range c.ConsensusSet.Members {
		if c.ToleratesLateVotes(setEntry.Address) && c.CountsAsLive(setEntry.Address) && !c.signedWithin(setEntry.Address, minStopThreshold) {
			confirmed.Power.Live -= setEntry.Power
		}
	}
	return &confirmed
}

// LatestCommitHasQuorumWithout reports whether the other signers of the latest commit have a quorum. Just after a halt, the live
// power still includes the signers of earlier commits, whose stop may have caused that halt.
func (c *Census) LatestCommitHasQuorumWithout(address string) bool {
	others := c.Power
	others.Live = 0
	for _, member := range c.ConsensusSet.Members {
		if member.Address != address && c.SigningStreak(member.Address) > 0 {
			others.Live += member.Power
		}
	}
	return others.HasQuorum()
}

// needsHistory reports whether late votes could explain the gaps in the last commits. Older commits are then needed
// to decide. If restarts explain all gaps, no older commits are read.
func (col *Collector) needsHistory(census *Census) bool {
	managed, starting := map[string]bool{}, map[string]bool{}
	for _, validator := range census.Validators {
		managed[validator.Identity.Address] = !validator.HasMovedKey()
		starting[validator.Identity.Address] = !validator.HasMovedKey() && (!workload.IsReady(validator.Pod) ||
			workload.StartedAt(validator.Pod).After(census.Commits[0].Time))
	}
	for _, entry := range col.Network.Status.Roster {
		starting[entry.Address] = starting[entry.Address] || entry.Transition != nil
	}
	unexplainedGaps := 0
	for _, setEntry := range census.ConsensusSet.Members {
		stats := voteStatsOf(census.Commits, setEntry.Address)
		// Lateness is not suspected of a validator that is starting or has just joined, or of an external validator
		// that has signed nothing.
		explained := starting[setEntry.Address] ||
			census.JoinedRecently(setEntry.Address) || stats.commits == 0 && !managed[setEntry.Address]
		signedCount := stats.commits - stats.missed
		missesInBursts := managed[setEntry.Address] && len(census.Commits)-signedCount > maxShortGap
		if stats.gaps > 1 ||
			!explained && (!census.CountsAsLive(setEntry.Address) || missesInBursts) {
			return true
		}
		if !explained {
			unexplainedGaps += stats.gaps
		}
	}
	return unexplainedGaps > 1
}

// readHistory adds older commits to a census that needs them. If they cannot be read, every missing vote counts as a
// real miss.
func (col *Collector) readHistory(ctx context.Context, census *Census, endpoint chain.Endpoint) {
	if len(census.Commits) < CommitWindow || !col.needsHistory(census) {
		return
	}
	firstHeight := census.Commits[0].Height
	fromHeight, cached := firstHeight-(HistoryWindow-CommitWindow), col.cachedCommitsBefore(census.Commits[0])
	if len(cached) > 0 && cached[len(cached)-1].Height >= fromHeight {
		fromHeight = cached[len(cached)-1].Height + 1
	} else {
		cached = nil
	}
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout) // the endpoint may be a slow third-party node, and a rollback may be waiting for this census
	defer cancel()
	older, err := col.readLastCommits(ctx, endpoint, firstHeight-1, int(firstHeight-fromHeight))
	if err != nil {
		return
	}
	if len(older) < int(firstHeight-fromHeight) { // the node has pruned the commits in between
		cached = nil
	}
	census.SetHistory(slices.Concat(cached, older, census.Commits))
	col.history.Store(census.history)
}

// cachedCommitsBefore returns the commits before next that an earlier census has already read.
func (col *Collector) cachedCommitsBefore(next chain.Commit) []chain.Commit {
	previous, _ := col.history.Load().([]chain.Commit)
	i := slices.IndexFunc(previous, func(k chain.Commit) bool { return k.Height >= next.Height })
	switch {
	case i < 0:
		return previous
	case !previous[i].Time.Equal(next.Time): // the chain was reset
		return nil
	}
	return previous[:i]
}
