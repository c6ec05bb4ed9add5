package comet

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// BlockHash returns the hash of a height's block, uppercase hex, and the block's time.
func (c *Client) BlockHash(ctx context.Context, endpoint chain.Endpoint, height int64) (hash string, blockTime time.Time, err error) {
	header, err := c.querySignedHeader(ctx, endpoint, height)
	return fmt.Sprintf("%X", header.block.hash), header.time, err
}

// Genesis returns the genesis that a node has started from, in the node's own encoding. A node refuses the request if
// the genesis exceeds 16 MiB.
func (c *Client) Genesis(ctx context.Context, endpoint chain.Endpoint) (genesis []byte, err error) {
	err = c.call(ctx, endpoint, "genesis", nil, func(raw []byte) error {
		var response struct {
			Genesis json.RawMessage `json:"genesis"`
		}
		err := decode(raw, &response)
		genesis = response.Genesis
		return err
	})
	return genesis, err
}

// TxIndex returns whether a node indexes transactions: "on", "off", or empty if it does not report that.
func (c *Client) TxIndex(ctx context.Context, endpoint chain.Endpoint) (setting string, err error) {
	err = c.call(ctx, endpoint, "status", nil, func(raw []byte) error {
		var response struct {
			Node nodeInfo `json:"node_info"`
		}
		err := decode(raw, &response)
		setting = response.Node.Other.TxIndex
		return err
	})
	return setting, err
}

// nodeInfo is a node's node_info in the responses of status and net_info.
type nodeInfo struct {
	ID      string `json:"id"`
	Moniker string `json:"moniker"`
	Listen  string `json:"listen_addr"`
	Other   struct {
		TxIndex string `json:"tx_index"`
	} `json:"other"`
}

// peerAddress returns the node's address as id@host:port; empty if its ID or listen address is invalid.
// If the node listens on all interfaces, as with 0.0.0.0, the parameter host is used as its host.
func (p nodeInfo) peerAddress(host string) string {
	_, address, hasScheme := strings.Cut(p.Listen, "://")
	if !hasScheme {
		address = p.Listen
	}
	listenHost, port, err := net.SplitHostPort(address)
	// A comma would break the comma-separated list in which callers pass the address.
	if err != nil || !isAddress(strings.ToUpper(p.ID)) || strings.ContainsAny(address, ", ") {
		return ""
	}
	ip, err := netip.ParseAddr(listenHost)
	unspecified := listenHost == "" || err == nil && ip.IsUnspecified()
	if !unspecified {
		host = listenHost
	}
	return p.ID + "@" + net.JoinHostPort(host, port)
}

// Peers returns at most limit addresses, as id@host:port: first the node's own, then those of its
// outbound peers, and last those of its inbound peers, which might not be reachable from outside.
func (c *Client) Peers(ctx context.Context, endpoint chain.Endpoint, limit int) (addresses []string, err error) {
	nodeURL, err := ParseEndpoint(endpoint)
	if err != nil {
		return nil, err
	}
	add := func(peer nodeInfo, host string) {
		if address := peer.peerAddress(host); address != "" && len(addresses) < limit {
			addresses = append(addresses, address)
		}
	}
	err = c.call(ctx, endpoint, "status", nil, func(raw []byte) error {
		var response struct {
			Node nodeInfo `json:"node_info"`
		}
		err := decode(raw, &response)
		add(response.Node, nodeURL.Hostname())
		return err
	})
	if err != nil {
		return nil, err
	}
	err = c.call(ctx, endpoint, "net_info", nil, func(raw []byte) error {
		var response struct {
			Peers []struct {
				Node     nodeInfo `json:"node_info"`
				IP       string   `json:"remote_ip"`
				Outbound bool     `json:"is_outbound"`
			} `json:"peers"`
		}
		err := decode(raw, &response)
		for _, outbound := range []bool{true, false} {
			for _, peer := range response.Peers {
				if peer.Outbound == outbound {
					add(peer.Node, peer.IP)
				}
			}
		}
		return err
	})
	return addresses, err
}
