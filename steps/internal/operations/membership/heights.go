package membership

import "github.com/rollcall-dev/rollcall/internal/chain"

// firstHeights holds the height that each node reported first, by ordinal. On a halted chain, a node that responds
// late may be ahead of the others, so its first height is no evidence of a new block.
type firstHeights map[int]int64

// observe records the nodes' heights. It returns the highest first height, and whether a node has a block above it.
func (f firstHeights) observe(nodes map[int]chain.Node) (first int64, grew bool) {
	var latest int64
	for o, n := range nodes {
		if n.CatchingUp { // a node that is catching up reports old blocks
			continue
		}
		latest = max(latest, n.Height)
		if f[o] == 0 {
			f[o] = n.Height
		}
	}
	for _, height := range f {
		first = max(first, height)
	}
	return first, latest > first
}
