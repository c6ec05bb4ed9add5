package mesh

import (
	"maps"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
)

// This file finds chain nodes that are connected to their peers, but relay no votes. CometBFT relays only the votes of
// the height that it is working on. A node that is syncing, or whose consensus has failed, therefore does not link its
// peers to each other. A Mesh is the graph of peer connections, with the nodes indexed by ordinal.

// A node lags if a peer is ahead of it by more than both limits. The limits allow for the fact that the nodes report
// their heights at different moments.
const (
	lagBlocks = 2
	lagTime   = 10 * time.Second
)

// isLagging reports whether a node is far behind one of its neighbors, the nodes to which it is connected. This is a
// safety check: a restart must not rely on such a node to connect the remaining validators. Only a test can disable it.
func (m Mesh) isLagging(ordinal int, neighbors []int) bool {
	head := m[ordinal].Head
	hasReportedHead := head != chain.LatestBlock{}
	isFarAhead := func(neighbor int) bool {
		return m[neighbor].Head.Height > head.Height+lagBlocks && m[neighbor].Head.Time.Sub(head.Time) > lagTime
	}
	return hasReportedHead && !m[ordinal].willSync && !guardswitch.DisabledByTest("lagging-relay") && slices.ContainsFunc(neighbors, isFarAhead)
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
