package mesh

import (
	"maps"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
)

// CometBFT passes on only the votes of its own consensus state. A node that syncs, or whose consensus has
// failed, keeps its connections and relays nothing.

// A node lags if a peer is ahead by more than both limits. They allow for nodes reporting their heights at
// different moments.
const (
	lagBlocks = 2
	lagTime   = 10 * time.Second
)

// lags reports whether a node is far behind a node to which it is connected.
func (m Mesh) lags(ordinal int, neighbors []int) bool {
	own := m[ordinal].Head
	return own != chain.Head{} && !m[ordinal].willSync &&
		!control.Disabled("lagging-relay") && slices.ContainsFunc(neighbors, func(o int) bool {
		return m[o].Head.Height > own.Height+lagBlocks && m[o].Head.Time.Sub(own.Time) > lagTime
	})
}

// OnceSynced returns the mesh as it will be when the syncing nodes have caught up.
func (m Mesh) OnceSynced() Mesh {
	synced := maps.Clone(m)
	for o, n := range m {
		if n.Head.CatchingUp {
			n.willSync = true
			synced[o] = n
		}
	}
	return synced
}
