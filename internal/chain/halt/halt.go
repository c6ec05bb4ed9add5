// Package halt defines after how long without a block a chain counts as halted.
//
// A halt is first suspected, and then confirmed. Waits react to a suspected halt, which one node can
// show. The status and the board report only a confirmed halt, for which a census also queries several
// nodes. A chain whose nodes pause between two blocks or wait
// for a transaction is not halted, however long that takes.
package halt

import "time"

// Threshold is how long a chain must produce no block.
type Threshold struct {
	floor  time.Duration
	blocks int
}

var (
	// Suspected ends a wait for blocks. Each absent proposer costs about one block interval.
	Suspected = Threshold{floor: 10 * time.Second, blocks: 10}
	// Confirmed is the threshold for reporting a halt. Its floor covers several absent proposers in a
	// row, and a small difference between the local clock and the validators' clocks. It has one
	// interval more, because a CometBFT block carries the time of the votes for its predecessor.
	Confirmed = Threshold{floor: 30 * time.Second, blocks: 11}
)

// unphasedFloor applies where nodes do not report whether they are between two blocks. Such a chain
// may change from a block every second to a block every minute without any sign.
const unphasedFloor = 90 * time.Second

// Floor returns the threshold of the fastest chain. phased is true if the nodes report whether they
// are between two blocks.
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
