package comet

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

var _ chain.PeerReporter = (*Client)(nil)

// Links implements chain.PeerReporter.
func (c *Client) Links(ctx context.Context, endpoint chain.Endpoint) (chain.PeerConnections, error) {
	node, err := c.Status(ctx, endpoint)
	if err != nil {
		return chain.PeerConnections{}, err
	}
	links := chain.PeerConnections{ID: node.NodeID, Head: node.Head()}
	err = c.call(ctx, endpoint, "net_info", nil, func(raw []byte) (err error) {
		links.Peers, err = parsePeers(raw)
		return cmp.Or(err, requireComparable(links))
	})
	return links, err
}

// connection is one peer in the response of net_info.
type connection struct {
	Node nodeInfo `json:"node_info"`
	IP   string   `json:"remote_ip"`
}

func parsePeers(raw []byte) (peers []chain.Peer, err error) {
	var response struct {
		Count *nonNegativeInt `json:"n_peers"`
		Peers []connection    `json:"peers"`
	}
	if err := decode(raw, &response); err != nil {
		return nil, err
	}
	for _, peer := range response.Peers {
		if peer.Node.ID != "" {
			peers = append(peers, chain.Peer{ID: nodeID(peer.Node.ID), IP: peer.IP})
		}
	}
	// The list must have n_peers entries. Otherwise a proxy that strips the list from the response would make the node
	// seem to have no peers.
	return peers, requireFields("peers", response.Count != nil && len(peers) == int(*response.Count))
}
