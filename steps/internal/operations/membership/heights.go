package membership

import "github.com/rollcall-dev/rollcall/internal/chain"

// initialHeights detects whether a chain produces new blocks. It holds the height that each chain node reported first,
// by ordinal. One common starting height would not suffice: on a halted chain, a node that responds late may be ahead
// of the others, and its height would be mistaken for a new block.
type initialHeights map[int]int64

// observe records the nodes' heights. It returns the highest initial height, and whether a node has a block above it.
func (h initialHeights) observe(nodes map[int]chain.Node) (highestInitial int64, hasNewBlock bool) {
	var latest int64
	for ordinal, node := range nodes {
		if node.CatchingUp { // a node that is catching up reports old blocks
			continue
		}
		latest = max(latest, node.Height)
		if h[ordinal] == 0 {
			h[ordinal] = node.Height
		}
	}
	for _, height := range h {
		highestInitial = max(highestInitial, height)
	}
	return highestInitial, latest > highestInitial
}
