// Package halt defines after how long without a block a chain counts as halted.
//
// There are two thresholds. Code that waits for a block gives up at the shorter threshold, Suspected, and needs only
// one node's view for that. The ValidatorNetwork's status and the live view report a halt only at the longer
// threshold, Confirmed, after several nodes were queried. A chain whose nodes wait for timeout_commit or for a
// transaction is not halted, however long that takes.
package halt

import "time"

// Threshold is the time without a block after which a chain counts as halted.
type Threshold struct {
	minDuration  time.Duration // minimum time, however fast the chain is
	minIntervals int           // minimum number of block intervals
}

var (
	// Suspected is the threshold at which a wait for blocks gives up. It allows for several block intervals, because
	// each absent proposer delays a block by about one interval.
	Suspected = Threshold{minDuration: 10 * time.Second, minIntervals: 10}
	// Confirmed is the threshold for reporting a halt. Its minimum duration covers several absent proposers in a row,
	// and a small difference between the local clock and the validators' clocks. It has one interval more than
	// Suspected, because a CometBFT block carries the time of the votes for its predecessor.
	Confirmed = Threshold{minDuration: 30 * time.Second, minIntervals: 11}
)

// minDurationWithoutPhase is the minimum threshold for chains whose nodes do not report their consensus step. Such a
// chain may change from a block every second to a block every minute without any sign.
const minDurationWithoutPhase = 90 * time.Second

// MinDuration returns the minimum of the threshold, whatever the block interval. reportsPhase is true if the nodes
// report their consensus step (see chain.PhaseReporter).
func (t Threshold) MinDuration(reportsPhase bool) time.Duration {
	if reportsPhase {
		return t.minDuration
	}
	return minDurationWithoutPhase
}

// IntervalsDuration returns the part of the threshold that depends on the block interval.
func (t Threshold) IntervalsDuration(interval time.Duration) time.Duration {
	return time.Duration(t.minIntervals) * interval
}

// Duration returns the threshold for a chain with the given block interval.
func (t Threshold) Duration(interval time.Duration, reportsPhase bool) time.Duration {
	return max(t.MinDuration(reportsPhase), t.IntervalsDuration(interval))
}
