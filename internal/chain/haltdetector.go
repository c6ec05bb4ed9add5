package chain

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain/halt"
)

// This file measures a chain's block interval, and decides from it whether the chain has halted or is only slow.

// intervalSampleBlocks is the number of recent blocks from which the block interval is computed.
const intervalSampleBlocks = 10

// ConsensusPhase is the state of a node's consensus between two blocks.
type ConsensusPhase int

// The phases.
const (
	PhaseDeciding      ConsensusPhase = iota // deciding the next block; a halted chain stays in this phase
	PhaseCommitTimeout                       // waiting for timeout_commit after the last block
	PhaseIdle                                // waiting for a transaction (create_empty_blocks = false)
)

// PhaseReporter is an Observer whose nodes report their phase.
type PhaseReporter interface {
	Phase(ctx context.Context, endpoint Endpoint) (ConsensusPhase, error)
}

// QueryBlockInterval returns the average time between the last blocks below height; 0 if the node cannot provide them.
func QueryBlockInterval(ctx context.Context, observer Observer, endpoint Endpoint, height int64) time.Duration {
	to := height - 1 // the commit of the latest block is not canonical yet
	from := max(1, to-intervalSampleBlocks+1)
	if to <= from {
		return 0
	}
	commits, err := observer.Commits(ctx, endpoint, from, to)
	var pruned PrunedError
	if errors.As(err, &pruned) && pruned.Lowest > from && pruned.Lowest < to { // the node was just state-synced
		commits, err = observer.Commits(ctx, endpoint, pruned.Lowest, to)
	}
	if err != nil {
		return 0
	}
	return AverageInterval(commits)
}

// AverageInterval returns the average time between consecutive commits, or 0 if there are too few commits.
//
// It ignores block 1, which has the genesis time and may be much older than block 2. It also ignores the longest gap
// if that gap was a halt. A halt would inflate the average, and a deadline in blocks would then seem much further away
// than it is.
func AverageInterval(commits []Commit) time.Duration {
	if len(commits) > 0 && commits[0].Height == 1 {
		commits = commits[1:]
	}
	if len(commits) < 2 {
		return 0
	}
	total, gapCount := commits[len(commits)-1].Time.Sub(commits[0].Time), len(commits)-1
	var longest time.Duration
	for i := range gapCount {
		longest = max(longest, commits[i+1].Time.Sub(commits[i].Time))
	}
	if gapCount > 1 {
		usualInterval := (total - longest) / time.Duration(gapCount-1)
		// A gap counts as a halt if it exceeds the threshold halt.Suspected. That threshold has two minimum
		// durations, and this argument selects the shorter one.
		const reportsPhase = true
		if longest > halt.Suspected.Duration(usualInterval, reportsPhase) {
			return usualInterval
		}
	}
	return total / time.Duration(gapCount)
}

// BlockIntervals returns the times between consecutive blocks.
func BlockIntervals(commits []Commit) (gaps []time.Duration) {
	for i := 1; i < len(commits); i++ {
		if previous := commits[i-1]; previous.Height > 1 { // the first block has the genesis time
			gaps = append(gaps, commits[i].Time.Sub(previous.Time))
		}
	}
	return gaps
}

// MedianInterval returns the median time between consecutive commits. Unlike a plain average, the median is not raised
// by a halt between two of the commits.
func MedianInterval(commits []Commit) time.Duration {
	gaps := BlockIntervals(commits)
	if len(gaps) == 0 {
		return 0
	}
	slices.Sort(gaps)
	return gaps[(len(gaps)-1)/2]
}

// HaltDetector detects that a chain has probably halted, by the threshold halt.Suspected. It uses the local clock to
// measure how long the observed height has not increased. The zero value starts to measure at the first call of
// Observe.
type HaltDetector struct {
	firstHeight    int64
	height         int64         // highest observed height
	progressAt     time.Time     // when the chain last showed progress
	interval       time.Duration // average block interval
	intervalHeight int64         // height at which interval was computed
	idle           bool          // the last check found the chain waiting for a transaction
}

// NewHaltDetector returns a HaltDetector that measures from now, even if no node ever responds.
func NewHaltDetector(now time.Time) HaltDetector { return HaltDetector{progressAt: now} }

// Observe records a height that a node reported at the time now.
func (d *HaltDetector) Observe(height int64, now time.Time) {
	if d.firstHeight == 0 {
		d.firstHeight = height
	}
	if height > d.height {
		d.height, d.progressAt, d.idle = height, now, false
	}
}

// Height returns the highest observed height.
func (d *HaltDetector) Height() int64 { return d.height }

// BlocksSinceStart returns the number of blocks since the first observed height.
func (d *HaltDetector) BlocksSinceStart() int64 { return d.height - d.firstHeight }

// IsIdle reports whether the last call of IsHalted found that the chain only waits for a transaction.
func (d *HaltDetector) IsIdle() bool { return d.idle }

// TimeSinceProgress returns the time since the chain last showed progress.
func (d *HaltDetector) TimeSinceProgress(now time.Time) time.Duration { return now.Sub(d.progressAt) }

// IsHalted reports whether the chain has produced no block for minWait and for ten block intervals. If the node is only
// waiting for timeout_commit, the chain is not halted, and the measurement starts again. An idle chain, which waits for
// a transaction, counts as halted after minWait; call IsIdle afterwards to tell the two apart. A minWait of 0 selects
// the minimum wait of halt.Suspected.
//
// The node at endpoint is queried only after minWait has passed, and must not be catching up.
func (d *HaltDetector) IsHalted(ctx context.Context, observer Observer, endpoint Endpoint, minWait time.Duration) bool {
	phaseReporter, reportsPhase := observer.(PhaseReporter)
	if minWait == 0 {
		minWait = halt.Suspected.MinDuration(reportsPhase)
	}
	if d.progressAt.IsZero() || d.TimeSinceProgress(time.Now()) < minWait {
		return false
	}
	if reportsPhase {
		phase, err := phaseReporter.Phase(ctx, endpoint)
		d.idle = err == nil && phase == PhaseIdle
		if d.idle {
			return true
		}
		if err == nil && phase == PhaseCommitTimeout {
			d.progressAt = time.Now()
			return false
		}
	}
	if d.intervalHeight != d.height {
		d.interval = QueryBlockInterval(ctx, observer, endpoint, d.height)
		if d.interval > 0 {
			d.intervalHeight = d.height
		}
	}
	return d.TimeSinceProgress(time.Now()) >= halt.Suspected.IntervalsDuration(d.interval)
}
