package comet

import (
	"context"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

var _ chain.PeerInspector = (*Client)(nil)

// PeerStates implements chain.PeerInspector. A panic in a block ends only a node's consensus routine. Its
// reactor still accepts connections, and announces the height of that block on each of them.
func (c *Client) PeerStates(ctx context.Context, e chain.Endpoint) (states []chain.PeerState, err error) {
	var heights map[string]int64
	err = c.call(ctx, e, "dump_consensus_state", nil, func(raw []byte) (err error) {
		heights, err = parsePeerHeights(raw)
		return err
	})
	if err != nil {
		return nil, err
	}
	err = c.call(ctx, e, "net_info", nil, func(raw []byte) (err error) {
		states, err = parsePeerStates(raw, heights)
		return err
	})
	return states, err
}

// parsePeerHeights returns the heights by node ID.
func parsePeerHeights(raw []byte) (map[string]int64, error) {
	var r struct {
		Peers []struct {
			Address string `json:"node_address"` // ID@IP:PORT; empty for a peer that has no state yet
			State   struct {
				Round struct {
					Height natural `json:"height"`
				} `json:"round_state"`
			} `json:"peer_state"`
		} `json:"peers"`
	}
	if err := decode(raw, &r); err != nil {
		return nil, err
	}
	heights := map[string]int64{}
	for _, p := range r.Peers {
		if id, _, found := strings.Cut(p.Address, "@"); found {
			heights[id] = int64(p.State.Round.Height)
		}
	}
	return heights, nil
}

func parsePeerStates(netInfo []byte, heights map[string]int64) (states []chain.PeerState, _ error) {
	var r struct {
		Peers []connection `json:"peers"`
	}
	if err := decode(netInfo, &r); err != nil {
		return nil, err
	}
	for _, p := range r.Peers {
		states = append(states, chain.PeerState{
			Peer: chain.Peer{ID: p.Node.ID, IP: p.IP}, Moniker: p.Node.Moniker, Deciding: heights[p.Node.ID],
		})
	}
	return states, nil
}
