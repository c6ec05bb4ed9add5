package mesh

import (
	"maps"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
)

// This file finds chain nodes that are connected to their peers, but relay no votes. CometBFT relays only the votes
// of the height that it is working on. A node that is syncing, or whose consensus has failed, therefore does not link
// its peers to each other. A Mesh is the graph of peer connections, with the nodes indexed by ordinal (their number
// in the network).

// A node lags if a peer is ahead of it by more than both limits. The limits allow for the fact that the nodes report
// their heights at different moments.
const (
	lagBlocks = 2
	lagTime   = 10 * time.Second
)

// isLagging reports whether a node is far behind a node to which it is connected.
func (m Mesh) isLagging(ordinal int, neighbors []int) bool {
	head := m[ordinal].Head
	return head != chain.LatestBlock{} && !m[ordinal].willSync &&
		!control.Disabled("lagging-relay") && slices.ContainsFunc(neighbors, func(o int) bool {
		return m[o].Head.Height > head.Height+lagBlocks && m[o].Head.Time.Sub(head.Time) > lagTime
	})
}

// AssumingAllSynced returns the mesh as it will be when the syncing nodes have caught up.
func (m Mesh) AssumingAllSynced() Mesh {
	synced := maps.Clone(m)
	for ordinal, n := range m {
		if n.Head.CatchingUp {
			n.willSync = true
			synced[ordinal] = n
		}
	}
	return synced
}
