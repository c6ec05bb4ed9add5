package membership

import "github.com/rollcall-dev/rollcall/internal/chain"

// firstHeights are the heights at which nodes first responded, by ordinal. A node that responds late
// may be ahead of the others on a halted chain, so its first height is no new block.
type firstHeights map[int]int64

// see returns the highest first height, and whether a node has a block above it.
func (f firstHeights) see(nodes map[int]chain.Node) (first int64, grew bool) {
	var latest int64
	for o, n := range nodes {
		if n.CatchingUp { // its blocks are old ones
			continue
		}
		if latest = max(latest, n.Height); f[o] == 0 {
			f[o] = n.Height
		}
	}
	for _, height := range f {
		first = max(first, height)
	}
	return first, latest > first
}
