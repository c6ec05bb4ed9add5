package comet

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// BlockHash returns the hash of a height's block, uppercase hex, and the block's time.
func (c *Client) BlockHash(ctx context.Context, e chain.Endpoint, height int64) (hash string, at time.Time, err error) {
	h, err := c.commit(ctx, e, height)
	return fmt.Sprintf("%X", h.block.hash), h.time, err
}

// TxIndex returns what a node says of its index of transactions: "on", "off", or nothing.
func (c *Client) TxIndex(ctx context.Context, e chain.Endpoint) (says string, err error) {
	err = c.call(ctx, e, "status", nil, func(raw []byte) error {
		var r struct {
			Node peer `json:"node_info"`
		}
		err := decode(raw, &r)
		says = r.Node.Other.TxIndex
		return err
	})
	return says, err
}

// peer is a node as it introduces itself to others.
type peer struct {
	ID      string `json:"id"`
	Moniker string `json:"moniker"`
	Listen  string `json:"listen_addr"`
	Other   struct {
		TxIndex string `json:"tx_index"`
	} `json:"other"`
}

// at returns the peer as id@host:port; empty if it doesn't tell them. host is where it was
// seen, for one that listens on every address of its own.
func (p peer) at(host string) string {
	_, address, ok := strings.Cut(p.Listen, "://")
	if !ok {
		address = p.Listen
	}
	own, port, err := net.SplitHostPort(address)
	if err != nil || !isAddress(strings.ToUpper(p.ID)) || strings.ContainsAny(address, ", ") { // a list has commas
		return ""
	}
	if ip, err := netip.ParseAddr(own); own != "" && (err != nil || !ip.IsUnspecified()) {
		host = own
	}
	return p.ID + "@" + net.JoinHostPort(host, port)
}

// Peers returns a node and those that it is connected with, as id@host:port, at most so many:
// first itself, then those that it has reached by itself, since others may be out of reach.
func (c *Client) Peers(ctx context.Context, e chain.Endpoint, most int) (all []string, err error) {
	u, err := URL(e)
	if err != nil {
		return nil, err
	}
	add := func(p peer, host string) {
		if at := p.at(host); at != "" && len(all) < most {
			all = append(all, at)
		}
	}
	err = c.call(ctx, e, "status", nil, func(raw []byte) error {
		var r struct {
			Node peer `json:"node_info"`
		}
		err := decode(raw, &r)
		add(r.Node, u.Hostname())
		return err
	})
	if err != nil {
		return nil, err
	}
	err = c.call(ctx, e, "net_info", nil, func(raw []byte) error {
		var r struct {
			Peers []struct {
				Node     peer   `json:"node_info"`
				IP       string `json:"remote_ip"`
				Outbound bool   `json:"is_outbound"`
			} `json:"peers"`
		}
		err := decode(raw, &r)
		for _, outbound := range []bool{true, false} {
			for _, p := range r.Peers {
				if p.Outbound == outbound {
					add(p.Node, p.IP)
				}
			}
		}
		return err
	})
	return all, err
}
