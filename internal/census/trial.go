package census

import (
	"context"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// This file collects the signatures of a member on trial, and finds what is expected of it. The member's
// new votes never count for that: a node could otherwise earn its tolerance by missing blocks.

// Trial follows a member that has just been restarted, staked or unjailed. Taker.ObserveTrials updates it.
type Trial struct {
	Address string
	// Above is the height above which commits count; 0 for all commits of the first census.
	Above int64
	// Previous is what signed for the validator before; the zero value for a new member.
	Previous Predecessor
	// NewTemplate is true if the trial decides whether other nodes get the same pod template.
	NewTemplate bool

	signatures []signature
	gap        int // commits since the last signature

	earlier     []chain.Commit // up to Previous.Height
	earlierRead bool
	othersMiss  float64 // the other members' share of late votes, in the last census that had a history
	usual       tolerance
}

// Predecessor is the pod that a restart has replaced.
type Predecessor struct {
	Address string
	// Created is the time before which its validator's votes do not count; zero if all do.
	Created time.Time
	// Height is one that the chain had reached before the restart.
	Height int64
}

// signature is a commit with the member's vote.
type signature struct {
	time time.Time
	gap  int // the commits that it missed since its previous signature
}

// tolerance describes the late votes that are expected of a member. The zero value is that of a punctual one.
type tolerance struct {
	misses  float64 // the share of commits
	silence int     // the length of a gap that late votes do not explain
}

// ObserveTrials adds the new commits of a census to trials. The census then judges their members by the votes
// from before the trials and by the other members. A query that fails is repeated with the next census.
func (t *Taker) ObserveTrials(ctx context.Context, c *Census, trials []*Trial) {
	if len(trials) == 0 || len(c.Commits) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout) // a slow witness must not delay a rollback
	defer cancel()
	commits := t.commitsFor(ctx, c, trials)
	if c.silences == nil {
		c.silences = map[string]int{}
	}
	for _, trial := range trials {
		trial.add(commits)
		t.readEarlier(ctx, c, trial)
		trial.setTolerance(c, c.peersOf(trial, trials))
		delete(c.silences, trial.Address)
		// Without a tolerance, the jail deadline applies at the member's next missed block.
		if trial.usual.silence > 0 && !trial.weigh().hopeless() {
			c.silences[trial.Address] = trial.usual.silence
		}
	}
}

// commitsFor returns the commits of a census, with those that a fast chain has produced since the trials' last one.
func (t *Taker) commitsFor(ctx context.Context, c *Census, trials []*Trial) []chain.Commit {
	commits := c.recent()
	last := commits[0].Height - 1
	var skipped int64
	for _, trial := range trials {
		if trial.Above > 0 {
			skipped = max(skipped, last-trial.Above)
		}
	}
	older, err := t.last(ctx, c.source, last, int(min(skipped, HistoryWindow)))
	if err != nil {
		return nil
	}
	return slices.Concat(older, commits)
}

// add counts the commits from the member's first signature on.
func (t *Trial) add(commits []chain.Commit) {
	for _, k := range commits {
		if k.Height <= t.Above {
			continue
		}
		t.Above = k.Height
		_, member := k.Votes[t.Address]
		switch {
		case k.Signed(t.Address):
			t.signatures = append(t.signatures, signature{k.Time, t.gap})
			t.gap = 0
		case member && len(t.signatures) > 0:
			t.gap++
		}
	}
}

// readEarlier reads the commits from before a restart, once the new pod has missed a block. The chain keeps them, so
// a run that resumes the trial finds the same ones.
func (t *Taker) readEarlier(ctx context.Context, c *Census, trial *Trial) {
	hasMissed := trial.gap > 0 || slices.ContainsFunc(trial.signatures, func(s signature) bool { return s.gap > 0 })
	if trial.earlierRead || !hasMissed {
		return
	}
	to := min(trial.Previous.Height, c.Commits[len(c.Commits)-1].Height)
	earlier, err := t.last(ctx, c.source, to, HistoryWindow)
	if err == nil {
		trial.earlier, trial.earlierRead = earlier, true
	}
}

// peersOf returns the members with which a trial compares. Members on trial vouch for each other only if the chain
// could not run without them, as after an upgrade.
func (c *Census) peersOf(trial *Trial, all []*Trial) []chain.Member {
	settled := chain.Set{Members: slices.DeleteFunc(slices.Clone(c.Set.Members), func(m chain.Member) bool {
		return slices.ContainsFunc(all, func(other *Trial) bool { return other.Address == m.Address })
	})}
	if 3*settled.Power() > 2*c.Set.Power() {
		return settled.Members
	}
	return slices.DeleteFunc(slices.Clone(c.Set.Members), func(m chain.Member) bool { return m.Address == trial.Address })
}

// setTolerance takes the most lenient of the predecessor's votes, and of the peers' votes then and now.
func (t *Trial) setTolerance(c *Census, peers []chain.Member) {
	if len(c.history) > 0 {
		t.othersMiss = lateVotesOf(c.history, peers).missedShare()
	}
	t.usual = tolerance{}
	if misses := max(t.othersMiss, lateVotesOf(t.earlier, peers).missedShare()); misses >= lateChain {
		t.usual = tolerance{misses, unexplainedGap(misses)}
	}
	// Older commits may show a template that has been rolled back since.
	own := notBefore(t.earlier, t.Previous.Created)
	if a := attendanceOf(own, t.Previous.Address); a.oftenLate() {
		t.usual.misses = max(t.usual.misses, a.withoutLongestGap().missedShare())
		t.usual.silence = max(t.usual.silence, a.silence())
	}
}
