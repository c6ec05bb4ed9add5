// Package mesh determines which validators can reach each other, from the peers that their nodes report.
//
// Nodes outside the network, such as unmanaged sentries and external validators, are not queried. Together
// they are called the outside.
package mesh

import (
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// Node is a validator's node that has reported its connections.
type Node struct {
	chain.Links
	// Unlisted is true if the node has peers and does not identify them.
	Unlisted bool
	// willSync is true if the node counts as a relay although it lags.
	willSync bool
}

// Mesh is the graph of peer connections. It has the nodes by ordinal (their number in the network), without those
// that did not respond.
type Mesh map[int]Node

// Group is a set of validators whose nodes reach each other.
type Group struct {
	Ordinals []int // ascending
	// Outside is true if the group has a peer that is not in the mesh.
	Outside bool
}

// Assumption selects how nodes outside the network are assumed to be connected.
type Assumption bool

// The assumptions.
const (
	// Reported uses only reported connections: an outside node joins the nodes that list it.
	Reported Assumption = false
	// OutsideConnected assumes that all outside nodes reach each other.
	OutsideConnected Assumption = true
)

// Groups returns the connected components of the mesh, as if the nodes in without were stopped. The groups are
// sorted by their lowest ordinals. A node that lags is in no group.
func (m Mesh) Groups(assume Assumption, without ...int) (groups []Group) {
	ordinals, index := slices.Sorted(maps.Keys(m)), m.index()
	sharing := map[string][]int{} // the nodes that list an outside node
	for _, o := range ordinals {
		for _, id := range m.outside(o, index, assume) {
			sharing[id] = append(sharing[id], o)
		}
	}
	seen := map[int]bool{}
	for _, o := range without {
		seen[o] = true
	}
	for _, first := range ordinals {
		var g Group
		for queue := []int{first}; len(queue) > 0; queue = queue[1:] {
			o := queue[0]
			if seen[o] {
				continue
			}
			neighbors := m.neighbors(o, index)
			seen[o] = true
			if m.lags(o, neighbors) {
				continue
			}
			g.Ordinals, queue = append(g.Ordinals, o), append(queue, neighbors...)
			for _, id := range m.outside(o, index, assume) {
				g.Outside, queue = true, append(queue, sharing[id]...)
				delete(sharing, id)
			}
		}
		if len(g.Ordinals) > 0 {
			slices.Sort(g.Ordinals)
			groups = append(groups, g)
		}
	}
	return groups
}

// Identified returns the mesh without the peers that are not in it.
func (m Mesh) Identified() Mesh {
	index, identified := m.index(), make(Mesh, len(m))
	for o, n := range m {
		n.Peers = slices.DeleteFunc(slices.Clone(n.Peers), func(p chain.Peer) bool {
			_, own := index[p.ID]
			return !own
		})
		identified[o] = n
	}
	return identified
}

// index returns the ordinals by node ID.
func (m Mesh) index() map[string]int {
	index := make(map[string]int, len(m))
	for _, o := range slices.Sorted(maps.Keys(m)) {
		if id := m[o].ID; id != "" {
			index[id] = o
		}
	}
	return index
}

// neighbors returns the nodes to which a node is connected. Both ends must report the connection:
// a node keeps listing a peer whose pod was lost.
func (m Mesh) neighbors(ordinal int, index map[string]int) (neighbors []int) {
	for _, p := range m[ordinal].Peers {
		if other, own := index[p.ID]; own && m[other].lists(m[ordinal].ID) {
			neighbors = append(neighbors, other)
		}
	}
	return neighbors
}

// outside returns the IDs of a node's peers outside the mesh. Peers that are assumed to be connected to each other
// share the empty ID.
func (m Mesh) outside(ordinal int, index map[string]int, assume Assumption) (ids []string) {
	for _, p := range m[ordinal].Peers {
		if _, own := index[p.ID]; !own {
			ids = append(ids, p.ID)
		}
	}
	if m[ordinal].Unlisted || len(ids) > 0 && assume == OutsideConnected {
		return []string{""}
	}
	return ids
}

func (n Node) lists(id string) bool {
	return slices.ContainsFunc(n.Peers, func(p chain.Peer) bool { return p.ID == id })
}

// Stale is a connection that only one of its two ends reports.
type Stale struct {
	Holder int    // the ordinal of the node that reports it
	IP     string // to which it leads
}

// Stale returns the connections that other nodes still have to a previous process of a node. CometBFT
// rejects the node's new connections for as long as they last.
func (m Mesh) Stale(ordinal int) (all []Stale) {
	node, known := m[ordinal]
	for _, holder := range slices.Sorted(maps.Keys(m)) {
		for _, p := range m[holder].Peers {
			if known && p.ID == node.ID && !node.lists(m[holder].ID) {
				all = append(all, Stale{holder, p.IP})
			}
		}
	}
	return all
}
