package census

import (
	"context"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// This file collects the signatures for a trial: the period in which a restarted or new validator must show that it
// signs. The commits come from a Census, the observed state of the pods and the chain at one moment.
//
// On a fast chain, even a healthy validator's votes are sometimes too late for the commit, so the file also
// determines how many missed commits to tolerate. The validator's votes during the trial never affect that tolerance.
// A faulty node could otherwise raise its own tolerance by missing blocks.

// Trial tracks the signatures of a validator that has just been restarted, staked or unjailed.
// Collector.ObserveTrials updates it.
type Trial struct {
	Address string
	// CountAboveHeight is the height above which commits count. It rises as commits are counted. With 0, all commits
	// of the first census count.
	Above int64
	// PreviousPod is the validator's pod before the restart; the zero value for a new validator.
	Previous Predecessor
	// TestsNewTemplate is true if the trial decides whether other nodes get the same pod template.
	NewTemplate bool

	signatures []signature
	gap        int // commits since the last signature

	earlier     []chain.Commit // the commits before the restart, up to PreviousPod.Height
	earlierRead bool
	othersMiss  float64 // the other validators' share of late votes, when it was last measured
	usual       tolerance
}

// PreviousPod is the pod that a restart has replaced.
type Predecessor struct {
	Address string
	// Created is the pod's creation time. Earlier votes are ignored; with the zero value, all votes count.
	Created time.Time
	// Height is a height that the chain had reached before the restart.
	Height int64
}

// signature is a commit with the validator's vote.
type signature struct {
	time time.Time
	gap  int // the commits that the validator missed before this signature
}

// tolerance describes the late votes that are expected of a validator. The zero value tolerates no late votes.
type tolerance struct {
	misses  float64 // the expected share of missed commits
	silence int     // the number of missed commits in a row that means a real stop
}

// ObserveTrials adds the new commits of a census to the trials. It also sets each validator's tolerance for late
// votes in the census, from its votes before the trial and from the other validators' votes. A failed query is
// repeated in the next call.
func (col *Taker) ObserveTrials(ctx context.Context, census *Census, trials []*Trial) {
	if len(trials) == 0 || len(census.Commits) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout) // a slow witness must not delay a rollback
	defer cancel()
	commits := col.commitsFor(ctx, census, trials)
	if census.silences == nil {
		census.silences = map[string]int{}
	}
	for _, trial := range trials {
		trial.add(commits)
		col.readEarlier(ctx, census, trial)
		trial.setTolerance(census, census.referenceMembers(trial, trials))
		delete(census.silences, trial.Address)
		// Withhold the tolerance from a validator that is failing its trial. Its next missed block then counts as an
		// outage, so that a rollback can start before the chain jails it.
		if trial.usual.silence > 0 && !trial.evaluate().likelyToFail() {
			census.silences[trial.Address] = trial.usual.silence
		}
	}
}

// commitsFor returns the commits of a census, preceded by any that a fast chain has produced since the trials were
// last updated.
func (col *Taker) commitsFor(ctx context.Context, census *Census, trials []*Trial) []chain.Commit {
	commits := census.recent()
	lastSkippedHeight := commits[0].Height - 1
	var skipped int64
	for _, trial := range trials {
		if trial.Above > 0 {
			skipped = max(skipped, lastSkippedHeight-trial.Above)
		}
	}
	older, err := col.last(ctx, census.source, lastSkippedHeight, int(min(skipped, HistoryWindow)))
	if err != nil {
		return nil
	}
	return slices.Concat(older, commits)
}

// addCommits counts the commits from the validator's first signature on.
func (t *Trial) add(commits []chain.Commit) {
	for _, commit := range commits {
		if commit.Height <= t.Above {
			continue
		}
		t.Above = commit.Height
		_, inSet := commit.Votes[t.Address]
		switch {
		case commit.Signed(t.Address):
			t.signatures = append(t.signatures, signature{commit.Time, t.gap})
			t.gap = 0
		case inSet && len(t.signatures) > 0:
			t.gap++
		}
	}
}

// readEarlierCommits reads the commits from before the restart, once the new pod has missed a block. It reads them
// from the chain and not from memory, so that an interrupted and resumed operation gets the same result.
func (col *Taker) readEarlier(ctx context.Context, census *Census, trial *Trial) {
	hasMissed := trial.gap > 0 || slices.ContainsFunc(trial.signatures, func(s signature) bool { return s.gap > 0 })
	if trial.earlierRead || !hasMissed {
		return
	}
	toHeight := min(trial.Previous.Height, census.Commits[len(census.Commits)-1].Height)
	earlier, err := col.last(ctx, census.source, toHeight, HistoryWindow)
	if err == nil {
		trial.earlier, trial.earlierRead = earlier, true
	}
}

// referenceValidators returns the validators with whose late votes a trial is compared. Validators that are on trial
// themselves are included only if the remaining validators have no quorum, as after an upgrade.
func (c *Census) referenceMembers(trial *Trial, allTrials []*Trial) []chain.Member {
	notOnTrial := chain.Set{Members: slices.DeleteFunc(slices.Clone(c.Set.Members), func(setEntry chain.Member) bool {
		return slices.ContainsFunc(allTrials, func(other *Trial) bool { return other.Address == setEntry.Address })
	})}
	if 3*notOnTrial.Power() > 2*c.Set.Power() {
		return notOnTrial.Members
	}
	return slices.DeleteFunc(slices.Clone(c.Set.Members), func(setEntry chain.Member) bool { return setEntry.Address == trial.Address })
}

// setTolerance uses the most lenient of three baselines: the previous pod's votes, and the other validators' votes
// before and during the trial.
func (t *Trial) setTolerance(census *Census, referenceValidators []chain.Member) {
	if len(census.history) > 0 {
		t.othersMiss = lateVotesOf(census.history, referenceValidators).missedShare()
	}
	t.usual = tolerance{}
	if missShare := max(t.othersMiss, lateVotesOf(t.earlier, referenceValidators).missedShare()); missShare >= lateChain {
		t.usual = tolerance{missShare, unexplainedGap(missShare)}
	}
	// Ignore commits from before the previous pod. They may reflect a pod template that was rolled back.
	previousPodCommits := notBefore(t.earlier, t.Previous.Created)
	if stats := attendanceOf(previousPodCommits, t.Previous.Address); stats.oftenLate() {
		t.usual.misses = max(t.usual.misses, stats.withoutLongestGap().missedShare())
		t.usual.silence = max(t.usual.silence, stats.silence())
	}
}
