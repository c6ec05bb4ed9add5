package census

import (
	"context"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// This file collects the signatures for a trial: the period in which a restarted or new validator must show that it
// signs. The commits come from a Census.
//
// On a fast chain, even a healthy validator's votes are sometimes too late for the commit, so the file also determines
// how many missed commits to tolerate. The validator's votes during the trial never affect that tolerance. If they did,
// a faulty node that misses many blocks would seem to be merely late, and its misses would be tolerated.

// Trial tracks the signatures of a validator that has just been restarted, staked or unjailed.
// Collector.ObserveTrials updates it.
type Trial struct {
	// Address is the validator's consensus address.
	Address string
	// CountAboveHeight is the height above which commits count. It rises as commits are counted. If it starts at 0, all
	// commits of the first observed census count.
	CountAboveHeight int64
	// PreviousPod is the validator's pod before the restart; the zero value for a new validator.
	PreviousPod PreviousPod
	// TestsNewTemplate is true if the validator is a canary: other nodes get its pod template only if it passes the trial.
	TestsNewTemplate bool

	signatures []signature
	gap        int // commits since the last signature

	earlierCommits    []chain.Commit // the commits before the restart, up to PreviousPod.Height
	hasEarlierCommits bool           // whether earlierCommits has been read; it may be empty even then
	othersMissShare   float64        // the other validators' share of late votes, when it was last measured
	tolerance         tolerance
}

// PreviousPod is the pod that a restart has replaced.
type PreviousPod struct {
	// Address is the consensus address with which that pod signed.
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
	missShare     float64 // the expected share of missed commits
	stopThreshold int     // the number of missed commits in a row that means a real stop
}

// ObserveTrials adds the new commits of a census to the trials. For each validator on trial, it also replaces the
// tolerance for late votes in census.stopThresholds. The new tolerance is based on the validator's votes before the
// trial, and on the other validators' votes. A failed query is repeated in the next call.
func (col *Collector) ObserveTrials(ctx context.Context, census *Census, trials []*Trial) {
	if len(trials) == 0 || len(census.Commits) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout) // the commits may come from a slow third-party node, which must not delay a rollback
	defer cancel()
	commits := col.commitsFor(ctx, census, trials)
	if census.stopThresholds == nil {
		census.stopThresholds = map[string]int{}
	}
	for _, trial := range trials {
		trial.addCommits(commits)
		col.readEarlierCommits(ctx, census, trial)
		trial.setTolerance(census, census.referenceValidators(trial, trials))
		delete(census.stopThresholds, trial.Address)
		// A validator that is likely to fail its trial gets no tolerance. Its missed blocks then count as an outage at
		// once, and not as late votes. The operation can therefore roll the validator back before the chain jails it.
		if trial.tolerance.stopThreshold > 0 && !trial.evaluate().likelyToFail() {
			census.stopThresholds[trial.Address] = trial.tolerance.stopThreshold
		}
	}
}

// commitsFor returns the commits to add to the trials. A census has only the latest commits, so on a fast chain, some
// commits fall between two censuses. The function reads those too, and returns nil if that fails.
func (col *Collector) commitsFor(ctx context.Context, census *Census, trials []*Trial) []chain.Commit {
	commits := census.allCommits()
	lastSkippedHeight := commits[0].Height - 1
	var skipped int64
	for _, trial := range trials {
		if trial.CountAboveHeight > 0 {
			skipped = max(skipped, lastSkippedHeight-trial.CountAboveHeight)
		}
	}
	older, err := col.readLastCommits(ctx, census.source, lastSkippedHeight, int(min(skipped, HistoryWindow)))
	if err != nil {
		return nil
	}
	return slices.Concat(older, commits)
}

// addCommits records the validator's signatures and misses in the commits that are not counted yet. Misses before its
// first signature do not count.
func (t *Trial) addCommits(commits []chain.Commit) {
	for _, commit := range commits {
		if commit.Height <= t.CountAboveHeight {
			continue
		}
		t.CountAboveHeight = commit.Height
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

// readEarlierCommits reads the commits from before the restart, once the new pod has missed a block. It reads them from
// the chain, and does not keep them from before the restart. An operation that is interrupted and resumed in a new
// process therefore gets the same commits.
func (col *Collector) readEarlierCommits(ctx context.Context, census *Census, trial *Trial) {
	hasMissed := trial.gap > 0 || slices.ContainsFunc(trial.signatures, func(s signature) bool { return s.gap > 0 })
	if trial.hasEarlierCommits || !hasMissed {
		return
	}
	toHeight := min(trial.PreviousPod.Height, census.Commits[len(census.Commits)-1].Height)
	earlier, err := col.readLastCommits(ctx, census.source, toHeight, HistoryWindow)
	if err == nil {
		trial.earlierCommits, trial.hasEarlierCommits = earlier, true
	}
}

// referenceValidators returns the validators with whose late votes a trial is compared. Normally these are the
// validators that are not on trial. If those have no quorum, as after an upgrade that restarts all nodes, the function
// returns every validator except the one in this trial.
func (c *Census) referenceValidators(trial *Trial, allTrials []*Trial) []chain.SetMember {
	notOnTrial := chain.Set{Members: slices.DeleteFunc(slices.Clone(c.ConsensusSet.Members), func(setEntry chain.SetMember) bool {
		return slices.ContainsFunc(allTrials, func(other *Trial) bool { return other.Address == setEntry.Address })
	})}
	if 3*notOnTrial.TotalPower() > 2*c.ConsensusSet.TotalPower() {
		return notOnTrial.Members
	}
	return slices.DeleteFunc(slices.Clone(c.ConsensusSet.Members), func(setEntry chain.SetMember) bool { return setEntry.Address == trial.Address })
}

// setTolerance sets t.tolerance to the most lenient of three baselines: the previous pod's votes, the other validators'
// votes before the trial, and the other validators' votes during the trial.
func (t *Trial) setTolerance(census *Census, referenceValidators []chain.SetMember) {
	if len(census.history) > 0 {
		t.othersMissShare = lateVotesOf(census.history, referenceValidators).missedShare()
	}
	t.tolerance = tolerance{}
	if missShare := max(t.othersMissShare, lateVotesOf(t.earlierCommits, referenceValidators).missedShare()); missShare >= minChainLateShare {
		t.tolerance = tolerance{missShare, shortestUnlikelyGap(missShare)}
	}
	// Ignore the commits from before the previous pod was created. A still earlier pod may have run a faulty pod
	// template that was then rolled back, and its misses must not raise the tolerance.
	previousPodCommits := commitsSince(t.earlierCommits, t.PreviousPod.Created)
	if stats := voteStatsOf(previousPodCommits, t.PreviousPod.Address); stats.isOftenLate() {
		t.tolerance.missShare = max(t.tolerance.missShare, stats.withoutLongestGap().missedShare())
		t.tolerance.stopThreshold = max(t.tolerance.stopThreshold, stats.stopThreshold())
	}
}
