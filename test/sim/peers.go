package sim

import (
	"slices"

	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/chainmodel"
)

// connect gives the chain the topology of the setup.
func (w *world) connect() {
	if w.Topology != "" {
		w.chain.Linked = w.linked
	}
}

// linked reports whether two nodes are peers. A node outside the cluster is a peer of every node.
func (w *world) linked(a, b *chainmodel.Node) bool {
	if a.Host == "" || b.Host == "" {
		return true
	}
	i, j := w.owner(a.Host).index, w.owner(b.Host).index
	if w.Topology == history.Star {
		return i == 0 || j == 0
	}
	return i == j+1 || j == i+1
}

// cutOffBy reports whether the stop of one validator's node separates another from the strongest group.
func (w *world) cutOffBy(stopped, other *validator) bool {
	return w.Topology != "" && other.container.running() && slices.Contains(w.chain.Core(nil), &other.container.node) &&
		!slices.Contains(w.chain.Core(&stopped.container.node), &other.container.node)
}
