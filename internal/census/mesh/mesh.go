// Package mesh determines which validators can reach each other, from the peers that their nodes report.
//
// Nodes that the network does not manage, such as external sentries and validators, are not queried. They are called
// outside nodes.
package mesh

import (
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// Node is a chain node of the network that has reported its connections.
type Node struct {
	chain.PeerConnections
	// HasUnidentifiedPeers is true if the node reports a number of peers, but not who they are.
	HasUnidentifiedPeers bool
	// willSync is true if the node is assumed to catch up, so that it counts as relaying votes although it lags.
	willSync bool
}

// Mesh is the graph of peer connections. It has the nodes by ordinal, without those that did not respond.
type Mesh map[int]Node

// Group is a set of nodes that reach each other, directly or through other nodes.
type Group struct {
	Ordinals []int // ascending
	// HasOutsidePeer is true if the group has a peer that is not in the mesh.
	HasOutsidePeer bool
}

// Assumption selects how nodes outside the network are assumed to be connected.
type Assumption bool

// The assumptions.
const (
	// ReportedConnectionsOnly assumes no connection between outside nodes. An outside node links only the nodes that
	// list it as a peer.
	ReportedConnectionsOnly Assumption = false
	// OutsideConnected assumes that all outside nodes reach each other.
	OutsideConnected Assumption = true
)

// ConnectedGroups returns the connected components of the mesh, as if the nodes whose ordinals are in stopped were not
// running. The groups are sorted by their lowest ordinals. A node that lags far behind its peers relays no votes, and
// is in no group.
func (m Mesh) ConnectedGroups(assume Assumption, stopped ...int) (groups []Group) {
	ordinals, ordinalByID := slices.Sorted(maps.Keys(m)), m.ordinalsByNodeID()
	nodesByOutsidePeer := map[string][]int{} // for each outside node's ID, the nodes that list it as a peer
	for _, o := range ordinals {
		for _, id := range m.outsidePeerIDs(o, ordinalByID, assume) {
			nodesByOutsidePeer[id] = append(nodesByOutsidePeer[id], o)
		}
	}
	seen := map[int]bool{}
	for _, o := range stopped {
		seen[o] = true
	}
	for _, first := range ordinals {
		var group Group
		for queue := []int{first}; len(queue) > 0; queue = queue[1:] {
			o := queue[0]
			if seen[o] {
				continue
			}
			neighbors := m.neighbors(o, ordinalByID)
			seen[o] = true
			if m.isLagging(o, neighbors) {
				continue
			}
			group.Ordinals, queue = append(group.Ordinals, o), append(queue, neighbors...)
			for _, id := range m.outsidePeerIDs(o, ordinalByID, assume) {
				group.HasOutsidePeer, queue = true, append(queue, nodesByOutsidePeer[id]...)
				delete(nodesByOutsidePeer, id)
			}
		}
		if len(group.Ordinals) > 0 {
			slices.Sort(group.Ordinals)
			groups = append(groups, group)
		}
	}
	return groups
}

// WithoutOutsidePeers returns a copy of the mesh in which each node lists only the peers that are in the mesh too.
func (m Mesh) WithoutOutsidePeers() Mesh {
	index, result := m.ordinalsByNodeID(), make(Mesh, len(m))
	for ordinal, node := range m {
		node.Peers = slices.DeleteFunc(slices.Clone(node.Peers), func(p chain.Peer) bool {
			_, inMesh := index[p.ID]
			return !inMesh
		})
		result[ordinal] = node
	}
	return result
}

// ordinalsByNodeID returns the ordinals by node ID.
func (m Mesh) ordinalsByNodeID() map[string]int {
	index := make(map[string]int, len(m))
	for _, ordinal := range slices.Sorted(maps.Keys(m)) {
		if id := m[ordinal].ID; id != "" {
			index[id] = ordinal
		}
	}
	return index
}

// neighbors returns the nodes to which a node is connected. Both ends must report the connection, because a node
// keeps listing a peer for a while after that peer's pod was lost.
func (m Mesh) neighbors(ordinal int, ordinalByID map[string]int) (neighbors []int) {
	for _, p := range m[ordinal].Peers {
		if other, inMesh := ordinalByID[p.ID]; inMesh && m[other].hasPeer(m[ordinal].ID) {
			neighbors = append(neighbors, other)
		}
	}
	return neighbors
}

// outsidePeerIDs returns the IDs of a node's peers outside the mesh. Outside peers that are unidentified, or assumed to
// reach each other, are treated as a single peer with the ID "".
func (m Mesh) outsidePeerIDs(ordinal int, ordinalByID map[string]int, assume Assumption) (ids []string) {
	for _, p := range m[ordinal].Peers {
		if _, inMesh := ordinalByID[p.ID]; !inMesh {
			ids = append(ids, p.ID)
		}
	}
	if m[ordinal].HasUnidentifiedPeers || len(ids) > 0 && assume == OutsideConnected {
		return []string{""}
	}
	return ids
}

func (n Node) hasPeer(id string) bool {
	return slices.ContainsFunc(n.Peers, func(p chain.Peer) bool { return p.ID == id })
}

// StaleConnection is a connection that only one of its two ends reports.
type StaleConnection struct {
	ReportedBy int    // the ordinal of the node that reports it
	IP         string // the address of the other end
}

// StaleConnectionsTo returns the connections that other nodes still have to a previous process of a node. While such
// a connection exists, CometBFT rejects the node's new connection as a duplicate.
func (m Mesh) StaleConnectionsTo(ordinal int) (all []StaleConnection) {
	node, known := m[ordinal]
	for _, reporter := range slices.Sorted(maps.Keys(m)) {
		for _, p := range m[reporter].Peers {
			if known && p.ID == node.ID && !node.hasPeer(m[reporter].ID) {
				all = append(all, StaleConnection{reporter, p.IP})
			}
		}
	}
	return all
}
