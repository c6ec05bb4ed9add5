package comet

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

var _ chain.Linked = (*Client)(nil)

// Links implements chain.Linked.
func (c *Client) Links(ctx context.Context, e chain.Endpoint) (chain.Links, error) {
	node, err := c.Status(ctx, e)
	if err != nil {
		return chain.Links{}, err
	}
	links := chain.Links{ID: node.NodeID, Head: node.Head()}
	err = c.call(ctx, e, "net_info", nil, func(raw []byte) (err error) {
		links.Peers, err = parsePeers(raw)
		return cmp.Or(err, requireComparable(links))
	})
	return links, err
}

// connection is an entry of net_info.
type connection struct {
	Node nodeInfo `json:"node_info"`
	IP   string   `json:"remote_ip"`
}

func parsePeers(raw []byte) (peers []chain.Peer, err error) {
	var r struct {
		Count *natural     `json:"n_peers"`
		Peers []connection `json:"peers"`
	}
	if err := decode(raw, &r); err != nil {
		return nil, err
	}
	for _, p := range r.Peers {
		if p.Node.ID != "" {
			peers = append(peers, chain.Peer{ID: nodeID(p.Node.ID), IP: p.IP})
		}
	}
	// A proxy that removes the list must not make the node seem to have no peers.
	return peers, requireFields("peers", r.Count != nil && len(peers) == int(*r.Count))
}
