package comet

import (
	"context"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

var _ chain.PeerInspector = (*Client)(nil)

// PeerStates implements chain.PeerInspector. It also shows the height of a peer whose consensus has failed. A panic in
// a block ends only the peer's consensus routine. The peer still accepts connections, and announces on each connection
// the height at which it failed.
func (c *Client) PeerStates(ctx context.Context, endpoint chain.Endpoint) (states []chain.PeerState, err error) {
	var heights map[string]int64
	err = c.call(ctx, endpoint, "dump_consensus_state", nil, func(raw []byte) (err error) {
		heights, err = parsePeerHeights(raw)
		return err
	})
	if err != nil {
		return nil, err
	}
	err = c.call(ctx, endpoint, "net_info", nil, func(raw []byte) (err error) {
		states, err = parsePeerStates(raw, heights)
		return err
	})
	return states, err
}

// parsePeerHeights returns the heights by node ID.
func parsePeerHeights(raw []byte) (map[string]int64, error) {
	var response struct {
		Peers []struct {
			Address string `json:"node_address"` // ID@IP:PORT; empty for a peer that has no state yet
			State   struct {
				Round struct {
					Height nonNegativeInt `json:"height"`
				} `json:"round_state"`
			} `json:"peer_state"`
		} `json:"peers"`
	}
	if err := decode(raw, &response); err != nil {
		return nil, err
	}
	heights := map[string]int64{}
	for _, peer := range response.Peers {
		if id, _, found := strings.Cut(peer.Address, "@"); found {
			heights[id] = int64(peer.State.Round.Height)
		}
	}
	return heights, nil
}

func parsePeerStates(netInfo []byte, heights map[string]int64) (states []chain.PeerState, _ error) {
	var response struct {
		Peers []connection `json:"peers"`
	}
	if err := decode(netInfo, &response); err != nil {
		return nil, err
	}
	for _, peer := range response.Peers {
		states = append(states, chain.PeerState{
			Peer: chain.Peer{ID: peer.Node.ID, IP: peer.IP}, Moniker: peer.Node.Moniker, Deciding: heights[peer.Node.ID],
		})
	}
	return states, nil
}
