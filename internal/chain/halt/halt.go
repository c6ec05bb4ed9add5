// Package halt defines how long a chain must go without a new block to count as halted.
//
// Code that waits for a block gives up at the threshold Suspected, and needs only one node's view for that. The
// ValidatorNetwork's status and the kubectl plugin report a halt at that threshold if the ready pods lack a quorum, and
// otherwise at the longer threshold Confirmed, after several nodes were queried. A chain is never considered halted while its nodes pause on
// purpose: for timeout_commit, or for a transaction if the chain creates no empty blocks.
package halt

import "time"

// Threshold is the time without a block after which a chain counts as halted.
type Threshold struct {
	minDuration  time.Duration // minimum time, however fast the chain is
	minIntervals int           // minimum number of block intervals
}

var (
	// Overdue is the threshold from which the last commits count only if the ready pods have a quorum.
	Overdue = Threshold{minDuration: 3 * time.Second, minIntervals: 3}
	// Suspected is the threshold at which a wait for blocks gives up. It allows for several block intervals, because
	// each absent proposer delays a block by about one interval.
	Suspected = Threshold{minDuration: 10 * time.Second, minIntervals: 10}
	// Confirmed is the threshold for reporting a halt. Its minimum duration covers several absent proposers in a row,
	// and a small difference between the local clock and the validators' clocks. It has one interval more than
	// Suspected, because a new CometBFT block already looks one interval old: its timestamp comes from the votes for
	// the previous block.
	Confirmed = Threshold{minDuration: 30 * time.Second, minIntervals: 11}
)

// minDurationWithoutPhase is the minimum threshold for chains whose nodes do not report their consensus phase, such as
// the wait for timeout_commit. It is long, because on such a chain a deliberate pause looks like a halt, for example
// when the block interval changes from a second to a minute.
const minDurationWithoutPhase = 90 * time.Second

// MinDuration returns the minimum of the threshold, whatever the block interval. reportsPhase is true if the nodes
// report their consensus phase (see chain.PhaseReporter).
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
