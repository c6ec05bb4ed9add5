package chainmodel

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

// This file models the peer topology. A node whose consensus has failed stays connected and serves the
// blocks that it has, but relays no votes.

// Peers returns the nodes to which a node is connected.
func (c *Chain) Peers(n *Node) []*Node {
	peers := make([]*Node, 0, len(c.nodes))
	for _, other := range c.nodes {
		if other != n && other.reachable() && n.reachable() && (c.Linked == nil || c.Linked(n, other)) {
			peers = append(peers, other)
		}
	}
	return peers
}

func (n *Node) reachable() bool { return !n.Isolated && !n.loading }

// Core returns the connected group of nodes with the most voting power, if one node stops. without may be nil.
func (c *Chain) Core(without *Node) []*Node {
	return c.core(func(n *Node) bool { return n != without && n.Failure == "" })
}

// CoreWith is Core as it would be if some failed nodes still relayed votes.
func (c *Chain) CoreWith(failed []*Node, without *Node) []*Node {
	assumed := *c
	assumed.nodes = slices.Clone(c.nodes)
	for _, n := range failed {
		sound := *n
		sound.Isolated, sound.Failure = false, ""
		assumed.nodes = append(assumed.nodes, &sound)
	}
	return assumed.Core(without)
}

// core is Core among some nodes.
func (c *Chain) core(relays func(*Node) bool) (core []*Node) {
	set, seen, most := c.Set(c.Height()+1), map[*Node]bool{}, int64(-1)
	for _, first := range c.nodes {
		if seen[first] || !first.reachable() || !relays(first) {
			continue
		}
		seen[first] = true
		group, power := []*Node{first}, int64(0)
		for i := 0; i < len(group); i++ {
			m, _ := set.Find(group[i].Key)
			power += m.Power
			for _, peer := range c.Peers(group[i]) {
				if !seen[peer] && relays(peer) {
					seen[peer], group = true, append(group, peer)
				}
			}
		}
		if power > most {
			core, most = group, power
		}
	}
	return core
}

// partition marks the nodes outside the core.
func (c *Chain) partition() {
	blocks, votes := c.nodes, c.nodes
	if c.Linked != nil {
		blocks = c.core(func(n *Node) bool { return n.Failure == "" || n.Disk.Stored == c.Height() })
		// A node with the binary from before an upgrade fails before it reaches the height of the votes.
		votes = c.core(func(n *Node) bool { return n.Failure == "" && n.Version >= c.Version(c.Height()) })
	}
	for _, n := range c.nodes {
		n.cutOff, n.unheard = !slices.Contains(blocks, n), !slices.Contains(votes, n)
	}
}

// Links implements chain.PeerReporter. A node's host is its ID, and nodes outside the cluster share one.
func (a *Adapter) Links(ctx context.Context, e chain.Endpoint) (chain.PeerConnections, error) {
	r, err := a.query(ctx, e, Query{Method: MethodPeers})
	links := chain.PeerConnections{ID: cmp.Or(r.Host, strings.TrimPrefix(string(e), "http://")), Head: r.Node.Head()}
	for _, host := range r.Peers {
		peer := chain.Peer{ID: cmp.Or(host, "outside")}
		if pod, _, _ := strings.Cut(host, "."); pod != "" {
			peer.IP = cluster.PodIP(pod)
		}
		links.Peers = append(links.Peers, peer)
	}
	return links, err
}
