package census

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// A proposer includes only the votes that it has received in time, so a fast chain omits healthy validators
// from many commits. This file distinguishes such late votes from an outage.

const (
	// HistoryWindow is the number of commits from which a member's usual share of missed votes is estimated.
	HistoryWindow = 60
	// MaxSilence is the number of commits in a row without a vote after which every member counts as stopped.
	MaxSilence = 20
	// A member is often late if the history has at least lateGaps gaps of at most shortGap commits. A restart
	// leaves one gap, and a crash loop leaves longer ones.
	lateGaps, shortGap = 3, 4
	// lateChain is the share of late votes from which every member is expected to be late at times.
	lateChain = 0.04
	// falseAlarm is the accepted probability that a healthy member counts as stopped.
	falseAlarm = 1e-4
)

// attendance describes a member's votes between its first and its last signature, without its outages.
type attendance struct {
	commits, missed int
	gaps, shortGaps int
	longestGap      int
}

func attendanceOf(commits []chain.Commit, address string) attendance {
	return attendanceBy(chain.Commit.Signed, commits, address)
}

func attendanceBy(present func(chain.Commit, string) bool, commits []chain.Commit, address string) (a attendance) {
	gap := 0
	for _, k := range commits {
		_, member := k.Votes[address]
		switch {
		case !member:
			gap = 0
		case !present(k, address):
			gap++
		default:
			a.addSignature(gap)
			gap = 0
		}
	}
	return a
}

// addSignature counts a signature and the gap before it.
func (a *attendance) addSignature(gap int) {
	if a.commits > 0 && gap > 0 && gap < MaxSilence {
		a.commits, a.missed, a.gaps = a.commits+gap, a.missed+gap, a.gaps+1
		a.longestGap = max(a.longestGap, gap)
		if gap <= shortGap {
			a.shortGaps++
		}
	}
	a.commits++
}

// withoutLongestGap excuses one short outage, such as a restart.
func (a attendance) withoutLongestGap() attendance {
	a.commits -= a.longestGap
	a.missed -= a.longestGap
	return a
}

func (a attendance) oftenLate() bool { return a.shortGaps >= lateGaps }

func (a attendance) missedShare() float64 { return float64(a.missed) / float64(max(a.commits, 1)) }

// silence returns how many missed commits in a row are too many to be explained by late votes.
func (a attendance) silence() int {
	// A slow node misses its votes in bursts, so a gap may continue more often than it begins.
	return unexplainedGap(max(a.missedShare(), float64(a.missed-a.gaps)/float64(a.missed)))
}

// unexplainedGap returns the gap length whose probability is below falseAlarm, at most MaxSilence. continues is
// the probability that a gap extends to the next commit.
func unexplainedGap(continues float64) int {
	return min(MaxSilence, int(math.Ceil(math.Log(falseAlarm)/math.Log(continues))))
}

// lateVotesOf sums the commits of all members, and the gaps of the members that are often late.
func lateVotesOf(commits []chain.Commit, members []chain.Member) (all attendance) {
	for _, m := range members {
		a := attendanceOf(commits, m.Address)
		all.commits += a.commits
		if a.oftenLate() {
			all.missed += a.missed
			all.gaps += a.gaps
		}
	}
	return all
}

// SetHistory stores up to HistoryWindow commits, sets Commits to the latest of them, and derives each member's
// tolerance for late votes. Set must be filled in first.
func (c *Census) SetHistory(commits []chain.Commit) {
	c.history = commits[max(0, len(commits)-HistoryWindow):]
	c.Commits = commits[max(0, len(commits)-Window):]
	c.silences = map[string]int{}
	all := lateVotesOf(c.history, c.Set.Members)
	for _, m := range c.Set.Members {
		if a := attendanceOf(c.history, m.Address); a.oftenLate() {
			c.silences[m.Address] = a.silence()
		}
		// Apply the chain-wide tolerance too: a new member has no history, and a short sample may show no late
		// votes by chance.
		if all.missedShare() >= lateChain {
			c.silences[m.Address] = max(c.silences[m.Address], all.silence())
		}
	}
}

// notBefore returns the commits from a time on; all of them if the chain reports no times.
func notBefore(commits []chain.Commit, since time.Time) []chain.Commit {
	i := slices.IndexFunc(commits, func(k chain.Commit) bool { return k.Time.IsZero() || !k.Time.Before(since) })
	if i < 0 {
		return nil
	}
	return commits[i:]
}

// recent returns all commits that the census has read.
func (c *Census) recent() []chain.Commit {
	if len(c.history) > 0 {
		return c.history
	}
	return c.Commits
}

// MayBeLate reports whether the commits are expected to lack some votes of a healthy member.
func (c *Census) MayBeLate(address string) bool { return c.silences[address] > 0 }

// UsualMisses returns the share of commits that a member misses while it runs; 0 unless it is often late.
func (c *Census) UsualMisses(address string) float64 {
	if a := attendanceOf(c.history, address); a.oftenLate() {
		return a.missedShare()
	}
	return 0
}

// Confirmed returns a copy of the census whose live power excludes the late members that signed neither of the
// last two commits. Such a member still counts as alive for some blocks after it has stopped, so a change must
// wait until the confirmed power suffices.
func (c *Census) Confirmed() *Census {
	confirmed := *c
	for _, m := range c.Set.Members {
		if c.MayBeLate(m.Address) && c.Alive(m.Address) && !c.signedWithin(m.Address, minSilence) {
			confirmed.Power.Live -= m.Power
		}
	}
	return &confirmed
}

// needsHistory reports whether late votes could explain the gaps in the last commits. If only restarts leave gaps, a census
// reads no further commit.
func (t *Taker) needsHistory(c *Census) bool {
	managed, starting := map[string]bool{}, map[string]bool{}
	for _, v := range c.Validators {
		managed[v.Identity.Address] = !v.Elsewhere()
		starting[v.Identity.Address] = !v.Elsewhere() && (!workload.Ready(v.Pod) || workload.Started(v.Pod).After(c.Commits[0].Time))
	}
	for _, e := range t.Network.Status.Roster {
		starting[e.Address] = starting[e.Address] || e.Transition != nil
	}
	unexplainedGaps := 0
	for _, m := range c.Set.Members {
		a := attendanceOf(c.Commits, m.Address)
		explained := starting[m.Address] ||
			c.Joined(m.Address) || a.commits == 0 && !managed[m.Address]
		missesInBursts := managed[m.Address] && len(c.Commits)-(a.commits-a.missed) > shortGap
		if a.gaps > 1 ||
			!explained && (!c.Alive(m.Address) || missesInBursts) {
			return true
		}
		if !explained {
			unexplainedGaps += a.gaps
		}
	}
	return unexplainedGaps > 1
}

// readHistory adds older commits to a census that needs them. Without them, every missing vote counts.
func (t *Taker) readHistory(ctx context.Context, c *Census, e chain.Endpoint) {
	if len(c.Commits) < Window || !t.needsHistory(c) {
		return
	}
	first := c.Commits[0].Height
	from, known := first-(HistoryWindow-Window), t.knownBefore(c.Commits[0])
	if len(known) > 0 && known[len(known)-1].Height >= from {
		from = known[len(known)-1].Height + 1
	} else {
		known = nil
	}
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout) // a slow witness must not delay a rollback
	defer cancel()
	older, err := t.last(ctx, e, first-1, int(first-from))
	if err != nil {
		return
	}
	if len(older) < int(first-from) { // the node has pruned the commits in between
		known = nil
	}
	c.SetHistory(slices.Concat(known, older, c.Commits))
	t.history.Store(c.history)
}

// knownBefore returns the commits before next that an earlier census has already read.
func (t *Taker) knownBefore(next chain.Commit) []chain.Commit {
	previous, _ := t.history.Load().([]chain.Commit)
	i := slices.IndexFunc(previous, func(k chain.Commit) bool { return k.Height >= next.Height })
	switch {
	case i < 0:
		return previous
	case !previous[i].Time.Equal(next.Time): // the chain was reset
		return nil
	}
	return previous[:i]
}
