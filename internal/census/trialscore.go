package census

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// This file decides whether a restarted or new validator signs enough blocks. The period of that measurement is
// called a trial. A gap is a series of consecutive commits without the validator's signature, and an outage is a gap
// that is too long to be explained by late votes.
//
// The decision is a sequential probability ratio test: each signature raises a score, and each missed commit lowers
// it. The score falls on average if the validator signs less than about two thirds of its expected share of the
// blocks.

const (
	// goodShare and badShare are the two hypotheses of the test. A healthy validator is assumed to provide 85% of its
	// expected signatures, and a faulty validator 45%.
	goodShare, badShare = 0.85, 0.45
	// passScore and failScore are the scores at which a trial passes and fails. A score is the natural logarithm of the
	// odds that the validator is healthy: 100 to 1 for passScore, and 1 to 10,000 for failScore.
	passScore, failScore = 4.6, -9.2
	// warmUpCommits is the number of commits in which a trial cannot fail, because a new process may be slow at first.
	warmUpCommits = 30
	// maxOutages is the number of outages at which a trial fails. The count restarts after HistoryWindow signatures
	// without an outage.
	maxOutages = 5
	// maxSampleCommits limits how long an undecided trial can last. After this many commits, NeedsMoreBlocks returns
	// false, and the caller stops extending its timeout.
	maxSampleCommits = 120
)

// trialResult summarizes the signatures of a trial so far.
type trialResult struct {
	score           float64 // compared with passScore and failScore
	commits, missed int     // missed counts the commits without the validator's signature
	gaps, outages   int     // gaps does not include the gap that excusedGap selects
	// timeSinceOutage is the time from the end of the last outage to the last signature.
	timeSinceOutage time.Duration
}

func (r trialResult) likelyToFail() bool { return r.score <= failScore/2 || r.outages >= maxOutages }

func (t *Trial) evaluate() (result trialResult) {
	if len(t.signatures) == 0 {
		return result
	}
	goodRate, badRate := goodShare*(1-t.tolerance.missShare), badShare*(1-t.tolerance.missShare)
	scorePerSignature, scorePerMiss := math.Log(goodRate/badRate), math.Log((1-goodRate)/(1-badRate))
	excusedIndex := t.excusedGap()
	lastOutageIndex := 0
	for i, signed := range t.signatures {
		if i-lastOutageIndex >= HistoryWindow {
			result.outages = 0
		}
		if signed.gap >= max(t.tolerance.stopThreshold, maxShortGap+1) {
			result.outages++
			lastOutageIndex = i
		}
		if signed.gap > 0 && i != excusedIndex {
			result.gaps++
			result.score += float64(signed.gap) * scorePerMiss
		}
		result.commits += signed.gap + 1
		result.missed += signed.gap
		// Clamp the score, so that old signatures or misses cannot outweigh recent behavior.
		result.score = min(max(result.score+scorePerSignature, failScore), -failScore)
		result.timeSinceOutage = signed.time.Sub(t.signatures[lastOutageIndex].time)
	}
	return result
}

// excusedGap selects the one gap that does not lower the score, because a single interruption can have a harmless
// cause. That is the longest gap, unless late votes explain it. The gap still restarts the count of consecutive
// signatures. The result is the index of the signature after the gap, or -1 if no gap is excused.
func (t *Trial) excusedGap() int {
	longest := slices.MaxFunc(t.signatures, func(a, b signature) int { return a.gap - b.gap }).gap
	if longest < max(1, t.tolerance.stopThreshold) {
		return -1
	}
	return slices.IndexFunc(t.signatures, func(s signature) bool { return s.gap == longest })
}

// isShareProven reports whether the validator is shown to sign its expected share. A validator that is never late
// and has no gaps needs no statistical test.
func (t *Trial) isShareProven(result trialResult) bool {
	return result.score >= passScore || result.gaps == 0 && t.tolerance.stopThreshold == 0
}

// UnmetRequirement describes what the validator must still do, besides signing the given number of consecutive
// blocks. The text follows "waiting for the validator", as in "to keep signing for 4s". It is empty if nothing else
// is required.
func (t *Trial) UnmetRequirement(blocks int) string {
	result := t.evaluate()
	if !t.isShareProven(result) {
		return fmt.Sprintf("to sign its expected share of the blocks (%d of %d so far)", result.commits-result.missed, result.commits)
	}
	// Suppose that 5 blocks are required, and that the chain produces them within one second. Even a process with too
	// little CPU can sign them all before it is throttled. A canary (TestsNewTemplate), or a validator whose late votes
	// are tolerated, must therefore also keep signing for about one second per required block.
	minDuration := time.Duration(blocks-1) * time.Second
	hasTimes := len(t.signatures) > 0 && !t.signatures[0].time.IsZero()
	if hasTimes && result.timeSinceOutage < minDuration &&
		(t.TestsNewTemplate || t.tolerance.stopThreshold > 0) {
		return "to keep signing for " + minDuration.String()
	}
	return ""
}

// DescribeShortfall returns a message if the validator signs clearly fewer blocks than expected, and "" otherwise.
func (t *Trial) DescribeShortfall() string {
	result := t.evaluate()
	tooFew := result.score <= failScore && result.gaps >= minLateGaps
	if !t.hasEarlierCommits || result.commits < warmUpCommits ||
		!tooFew && result.outages < maxOutages {
		return ""
	}
	comparedWith := "the other members"
	if t.PreviousPod.Height > 0 {
		comparedWith = "its earlier blocks and " + comparedWith
	}
	return fmt.Sprintf("it has signed only %d of %d blocks, where %s suggest about %.0f",
		result.commits-result.missed, result.commits, comparedWith, (1-t.tolerance.missShare)*float64(result.commits))
}

// TooFewBlocksError returns the error for a new or unjailed validator whose trial shows that it signs too few blocks.
func (c *Census) TooFewBlocksError(vnet *v1alpha1.ValidatorNetwork, validator Validator, trial *Trial) error {
	finding := c.FindingSubject(vnet, validator).Finding(Verdict{Reason: ReasonMissesBlocks})
	return fault.New(fault.TimedOut, "%s is in the consensus set, but misses too many blocks", c.DisplayName(validator.Ordinal)).
		Because("%s", trial.DescribeShortfall()).WithAdvice("%s", finding.FullAdvice())
}

// NeedsMoreBlocks reports whether the trial needs more blocks: the validator signs, but its share is not yet established.
func (t *Trial) NeedsMoreBlocks() bool {
	result := t.evaluate()
	return len(t.signatures) > 0 && t.gap < MaxMissedCommits &&
		result.commits < maxSampleCommits && !t.isShareProven(result)
}
