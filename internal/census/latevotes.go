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
// A gap is a series of consecutive commits without a validator's vote. From the gaps in the recent commits of a
// Census (the observed state of the pods and the chain), the file derives each validator's stop threshold: the gap
// length at which the validator counts as stopped.

const (
	// HistoryWindow is the number of commits from which a validator's usual share of missed votes is estimated.
	HistoryWindow = 60
	// MaxMissedCommits is the number of commits in a row without a vote after which every validator counts as stopped.
	MaxSilence = 20
	// A validator counts as often late if it has at least minLateGaps gaps of at most maxShortGap commits. This
	// excludes a restart, which leaves only one gap, and a crash loop, which leaves longer gaps.
	lateGaps, shortGap = 3, 4
	// minChainLateShare is the chain-wide share of late votes at which every validator is expected to be late at
	// times.
	lateChain = 0.04
	// falseAlarmProbability is the accepted probability that a healthy validator counts as stopped.
	falseAlarm = 1e-4
)

// voteStats counts a validator's votes between its first and its last signature. Gaps of MaxMissedCommits or more are
// outages, and are not counted.
type attendance struct {
	commits, missed int
	gaps, shortGaps int
	longestGap      int
}

func attendanceOf(commits []chain.Commit, address string) attendance {
	return attendanceBy(chain.Commit.Signed, commits, address)
}

func attendanceBy(hasVote func(chain.Commit, string) bool, commits []chain.Commit, address string) (stats attendance) {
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
func (vs *attendance) addSignature(gap int) {
	if vs.commits > 0 && gap > 0 && gap < MaxSilence {
		vs.commits, vs.missed, vs.gaps = vs.commits+gap, vs.missed+gap, vs.gaps+1
		vs.longestGap = max(vs.longestGap, gap)
		if gap <= shortGap {
			vs.shortGaps++
		}
	}
	vs.commits++
}

// withoutLongestGap removes the longest gap from the counts, because one gap may be a short outage, such as a
// restart.
func (vs attendance) withoutLongestGap() attendance {
	vs.commits -= vs.longestGap
	vs.missed -= vs.longestGap
	return vs
}

func (vs attendance) oftenLate() bool { return vs.shortGaps >= lateGaps }

func (vs attendance) missedShare() float64 { return float64(vs.missed) / float64(max(vs.commits, 1)) }

// stopThreshold returns how many missed commits in a row are too many to be explained by late votes.
func (vs attendance) silence() int {
	// A slow node misses its votes in bursts, so a gap may continue more often than it begins.
	return unexplainedGap(max(vs.missedShare(), float64(vs.missed-vs.gaps)/float64(vs.missed)))
}

// shortestUnlikelyGap returns the gap length whose probability is below falseAlarmProbability, at most
// MaxMissedCommits. continueProbability is the probability that a gap extends to the next commit.
func unexplainedGap(continueProbability float64) int {
	return min(MaxSilence, int(math.Ceil(math.Log(falseAlarm)/math.Log(continueProbability))))
}

// lateVotesOf sums the commits of all validators, and the gaps of the validators that are often late.
func lateVotesOf(commits []chain.Commit, validators []chain.Member) (total attendance) {
	for _, m := range validators {
		stats := attendanceOf(commits, m.Address)
		total.commits += stats.commits
		if stats.oftenLate() {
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
	c.Commits = commits[max(0, len(commits)-Window):]
	c.silences = map[string]int{}
	chainStats := lateVotesOf(c.history, c.Set.Members)
	for _, setEntry := range c.Set.Members {
		if stats := attendanceOf(c.history, setEntry.Address); stats.oftenLate() {
			c.silences[setEntry.Address] = stats.silence()
		}
		// Apply the chain-wide tolerance too: a new validator has no history, and a short sample may show no late
		// votes by chance.
		if chainStats.missedShare() >= lateChain {
			c.silences[setEntry.Address] = max(c.silences[setEntry.Address], chainStats.silence())
		}
	}
}

// commitsSince returns the commits at or after a time. It returns all commits if the chain reports no block times.
func notBefore(commits []chain.Commit, start time.Time) []chain.Commit {
	i := slices.IndexFunc(commits, func(k chain.Commit) bool { return k.Time.IsZero() || !k.Time.Before(start) })
	if i < 0 {
		return nil
	}
	return commits[i:]
}

// allCommits returns all commits that the census has read.
func (c *Census) recent() []chain.Commit {
	if len(c.history) > 0 {
		return c.history
	}
	return c.Commits
}

// MayVoteLate reports whether the commits are expected to lack some votes of a healthy validator.
func (c *Census) MayBeLate(address string) bool { return c.silences[address] > 0 }

// UsualMissShare returns the share of commits that a validator misses while it runs; 0 unless it is often late.
func (c *Census) UsualMisses(address string) float64 {
	if stats := attendanceOf(c.history, address); stats.oftenLate() {
		return stats.missedShare()
	}
	return 0
}

// WithConfirmedPower returns a copy of the census whose live power excludes often-late validators that signed neither
// of the last two commits. Such a validator still counts as live for some blocks after it has stopped. A change that
// needs a quorum must therefore wait until the remaining power suffices.
func (c *Census) Confirmed() *Census {
	confirmed := *c
	for _, setEntry := range c.Set.Members {
		if c.MayBeLate(setEntry.Address) && c.Alive(setEntry.Address) && !c.signedWithin(setEntry.Address, minSilence) {
			confirmed.Power.Live -= setEntry.Power
		}
	}
	return &confirmed
}

// needsHistory reports whether late votes could explain the gaps in the last commits. Older commits are then needed
// to decide. If restarts explain all gaps, no older commits are read.
func (col *Taker) needsHistory(census *Census) bool {
	managed, starting := map[string]bool{}, map[string]bool{}
	for _, validator := range census.Validators {
		managed[validator.Identity.Address] = !validator.Elsewhere()
		starting[validator.Identity.Address] = !validator.Elsewhere() && (!workload.Ready(validator.Pod) ||
			workload.Started(validator.Pod).After(census.Commits[0].Time))
	}
	for _, entry := range col.Network.Status.Roster {
		starting[entry.Address] = starting[entry.Address] || entry.Transition != nil
	}
	unexplainedGaps := 0
	for _, setEntry := range census.Set.Members {
		stats := attendanceOf(census.Commits, setEntry.Address)
		explained := starting[setEntry.Address] ||
			census.Joined(setEntry.Address) || stats.commits == 0 && !managed[setEntry.Address]
		missesInBursts := managed[setEntry.Address] && len(census.Commits)-(stats.commits-stats.missed) > shortGap
		if stats.gaps > 1 ||
			!explained && (!census.Alive(setEntry.Address) || missesInBursts) {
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
func (col *Taker) readHistory(ctx context.Context, census *Census, endpoint chain.Endpoint) {
	if len(census.Commits) < Window || !col.needsHistory(census) {
		return
	}
	firstHeight := census.Commits[0].Height
	fromHeight, cached := firstHeight-(HistoryWindow-Window), col.knownBefore(census.Commits[0])
	if len(cached) > 0 && cached[len(cached)-1].Height >= fromHeight {
		fromHeight = cached[len(cached)-1].Height + 1
	} else {
		cached = nil
	}
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout) // a slow witness must not delay a rollback
	defer cancel()
	older, err := col.last(ctx, endpoint, firstHeight-1, int(firstHeight-fromHeight))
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
func (col *Taker) knownBefore(next chain.Commit) []chain.Commit {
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
