// Package halt defines after how long without a block a chain counts as halted.
//
// A halt is first suspected, and then confirmed. A wait for blocks ends at a suspected halt, for which
// one node is enough. The network's status and the live view report only a confirmed halt, for which
// the health check queries several nodes. A chain whose nodes wait for timeout_commit or for a
// transaction is not halted, however long that takes.
package halt

import "time"

// Threshold is the time without a block after which a chain counts as halted.
type Threshold struct {
	floor  time.Duration // minimum time, however fast the chain is
	blocks int           // minimum number of block intervals
}

var (
	// Suspected ends a wait for blocks. Each absent proposer costs about one block interval.
	Suspected = Threshold{floor: 10 * time.Second, blocks: 10}
	// Confirmed is the threshold for reporting a halt. Its floor covers several absent proposers in a
	// row, and a small difference between the local clock and the validators' clocks. It has one
	// interval more, because a CometBFT block carries the time of the votes for its predecessor.
	Confirmed = Threshold{floor: 30 * time.Second, blocks: 11}
)

// unphasedFloor is the floor for chains whose nodes do not report their consensus step. Such a chain
// may change from a block every second to a block every minute without any sign.
const unphasedFloor = 90 * time.Second

// Floor returns the minimum of the threshold, whatever the block interval. phased is true if the nodes
// report their consensus step (see chain.Phased).
func (t Threshold) Floor(phased bool) time.Duration {
	if phased {
		return t.floor
	}
	return unphasedFloor
}

// Blocks returns the part of the threshold that depends on the block interval.
func (t Threshold) Blocks(interval time.Duration) time.Duration {
	return time.Duration(t.blocks) * interval
}

// After returns the threshold of a chain with a block interval.
func (t Threshold) After(interval time.Duration, phased bool) time.Duration {
	return max(t.Floor(phased), t.Blocks(interval))
}
