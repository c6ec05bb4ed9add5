package census

import (
	"context"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// This file collects the signatures for a trial: the period in which a restarted or new validator must show that
// it signs. It also determines how many late votes to tolerate. The validator's votes during the trial never
// affect that tolerance, because a node could otherwise raise it by missing blocks.

// Trial tracks the signatures of a validator that has just been restarted, staked or unjailed. Taker.ObserveTrials
// updates it.
type Trial struct {
	Address string
	// Above is the height above which commits count. With 0, all commits of the first observation count.
	Above int64
	// Previous is the validator's pod before the restart; the zero value for a new validator.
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
	// Created is the pod's creation time. Earlier votes are ignored; with the zero value, all votes count.
	Created time.Time
	// Height is a height that the chain had reached before the restart.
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

// ObserveTrials adds the new commits of a census to the trials. It also sets each validator's tolerance for late
// votes in the census, from its votes before the trial and from the other members' votes. A failed query is
// repeated in the next call.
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
		trial.setTolerance(c, c.referenceMembers(trial, trials))
		delete(c.silences, trial.Address)
		// Without a tolerance, the jail deadline applies at the member's next missed block.
		if trial.usual.silence > 0 && !trial.evaluate().likelyToFail() {
			c.silences[trial.Address] = trial.usual.silence
		}
	}
}

// commitsFor returns the commits of a census, preceded by any that a fast chain has produced since the trials were
// last updated.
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

// readEarlier reads the commits from before a restart, once the new pod has missed a block. They are on the chain,
// so a resumed operation gets the same result.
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

// referenceMembers returns the members whose late votes are the baseline for a trial. Other members on trial are
// included only if the rest has no quorum, as after an upgrade.
func (c *Census) referenceMembers(trial *Trial, all []*Trial) []chain.Member {
	settled := chain.Set{Members: slices.DeleteFunc(slices.Clone(c.Set.Members), func(m chain.Member) bool {
		return slices.ContainsFunc(all, func(other *Trial) bool { return other.Address == m.Address })
	})}
	if 3*settled.Power() > 2*c.Set.Power() {
		return settled.Members
	}
	return slices.DeleteFunc(slices.Clone(c.Set.Members), func(m chain.Member) bool { return m.Address == trial.Address })
}

// setTolerance uses the most lenient of three baselines: the previous pod's votes, and the other members' votes
// before and during the trial.
func (t *Trial) setTolerance(c *Census, peers []chain.Member) {
	if len(c.history) > 0 {
		t.othersMiss = lateVotesOf(c.history, peers).missedShare()
	}
	t.usual = tolerance{}
	if misses := max(t.othersMiss, lateVotesOf(t.earlier, peers).missedShare()); misses >= lateChain {
		t.usual = tolerance{misses, unexplainedGap(misses)}
	}
	// Ignore commits from before the previous pod. They may reflect a pod template that was rolled back.
	own := notBefore(t.earlier, t.Previous.Created)
	if a := attendanceOf(own, t.Previous.Address); a.oftenLate() {
		t.usual.misses = max(t.usual.misses, a.withoutLongestGap().missedShare())
		t.usual.silence = max(t.usual.silence, a.silence())
	}
}
