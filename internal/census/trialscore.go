package census

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// This file decides whether a restarted or new validator signs enough blocks (see Trial). It uses a sequential
// probability ratio test: each signature raises a score, and each missed commit lowers it. The score falls on
// average if the validator signs less than about two thirds of its expected share.

const (
	// goodShare and badShare are the two hypotheses, as fractions of the expected share.
	goodShare, badShare = 0.85, 0.45
	// passScore and failScore are the logarithms of odds of 100 to 1 and of 1 to 10,000.
	passScore, failScore = 4.6, -9.2
	// warmUp is the number of commits in which a trial cannot fail, because a new process may be slow at first.
	warmUp = 30
	// maxOutages is the number of long gaps at which a trial fails. The count restarts after HistoryWindow
	// signatures without a long gap.
	maxOutages = 5
	// longestSample is the number of commits for which an undecided trial may extend a wait.
	longestSample = 120
)

// trialResult summarizes the signatures of a trial so far.
type trialResult struct {
	score           float64
	commits, missed int
	gaps, outages   int
	// steady is the time from the end of the last outage to the last signature.
	steady time.Duration
}

func (w trialResult) likelyToFail() bool { return w.score <= failScore/2 || w.outages >= maxOutages }

func (t *Trial) evaluate() (w trialResult) {
	if len(t.signatures) == 0 {
		return w
	}
	good, bad := goodShare*(1-t.usual.misses), badShare*(1-t.usual.misses)
	ofSignature, ofMiss := math.Log(good/bad), math.Log((1-good)/(1-bad))
	excused := t.excusedGap()
	steadyFrom := 0
	for i, s := range t.signatures {
		if i-steadyFrom >= HistoryWindow {
			w.outages = 0
		}
		if s.gap >= max(t.usual.silence, shortGap+1) {
			w.outages++
			steadyFrom = i
		}
		if s.gap > 0 && i != excused {
			w.gaps++
			w.score += float64(s.gap) * ofMiss
		}
		w.commits += s.gap + 1
		w.missed += s.gap
		// The bounds keep the distant past from outweighing the present.
		w.score = min(max(w.score+ofSignature, failScore), -failScore)
		w.steady = s.time.Sub(t.signatures[steadyFrom].time)
	}
	return w
}

// excusedGap returns the index of the signature after the longest interruption; -1 if there was none. One
// interruption may have any cause, and only starts the Streak again.
func (t *Trial) excusedGap() int {
	longest := slices.MaxFunc(t.signatures, func(a, b signature) int { return a.gap - b.gap }).gap
	if longest < max(1, t.usual.silence) {
		return -1
	}
	return slices.IndexFunc(t.signatures, func(s signature) bool { return s.gap == longest })
}

// shareProven reports whether the validator is shown to sign its expected share. A validator that is never late
// and has no gaps needs no statistical test.
func (t *Trial) shareProven(w trialResult) bool {
	return w.score >= passScore || w.gaps == 0 && t.usual.silence == 0
}

// Lacks describes what the validator must still do, besides signing the given number of consecutive blocks. It is
// empty if nothing else is required.
func (t *Trial) Lacks(blocks int) string {
	w := t.evaluate()
	if !t.shareProven(w) {
		return fmt.Sprintf("to sign its expected share of the blocks (%d of %d so far)", w.commits-w.missed, w.commits)
	}
	// On a fast chain, a CPU-starved process can sign all required blocks in one time slice, so a minimum duration
	// applies too.
	least := time.Duration(blocks-1) * time.Second
	hasTimes := len(t.signatures) > 0 && !t.signatures[0].time.IsZero()
	if hasTimes && w.steady < least &&
		(t.NewTemplate || t.usual.silence > 0) {
		return "to keep signing for " + least.String()
	}
	return ""
}

// Shortfall describes the signatures of a member that signs clearly fewer blocks than expected; otherwise it is empty.
func (t *Trial) Shortfall() string {
	w := t.evaluate()
	tooFew := w.score <= failScore && w.gaps >= lateGaps
	if !t.earlierRead || w.commits < warmUp ||
		!tooFew && w.outages < maxOutages {
		return ""
	}
	reference := "the other members"
	if t.Previous.Height > 0 {
		reference = "its earlier blocks and " + reference
	}
	return fmt.Sprintf("it has signed only %d of %d blocks, where %s suggest about %.0f",
		w.commits-w.missed, w.commits, reference, (1-t.usual.misses)*float64(w.commits))
}

// RefuseFewBlocks returns the failure of a new or unjailed member whose trial has a Shortfall.
func (c *Census) RefuseFewBlocks(n *v1alpha1.ValidatorNetwork, v Validator, trial *Trial) error {
	finding := c.Subject(n, v).Finding(Verdict{Reason: ReasonMissesBlocks})
	return fault.New(fault.TimedOut, "%s is in the consensus set, but misses too many blocks", c.Title(v.Ordinal)).
		Because("%s", trial.Shortfall()).Hint("%s", finding.Next())
}

// Samples reports whether the trial needs more blocks: the validator signs, but its share is not yet established.
func (t *Trial) Samples() bool {
	w := t.evaluate()
	return len(t.signatures) > 0 && t.gap < MaxSilence &&
		w.commits < longestSample && !t.shareProven(w)
}
