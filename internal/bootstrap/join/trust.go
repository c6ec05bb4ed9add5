package join

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

const (
	// minDepth is the minimum number of blocks between the chain's head and the first candidate for the trusted
	// block.
	minDepth = 2000
	// maxTrustedAge is the maximum age of the trusted block. CometBFT's default trust period is a week.
	maxTrustedAge = 3 * 24 * time.Hour
	// maxPeers is how many initial peers a node gets. It finds more by peer exchange.
	maxPeers = 10
)

// Block is the trusted block from which a state sync's light client starts.
type Block struct {
	Height int64
	Hash   string // uppercase hex
}

// Nodes are public RPC nodes of a chain.
type Nodes struct {
	ChainID   string
	Endpoints []chain.Endpoint
	Client    *comet.Client
}

// Trust returns a block for which all nodes report the same hash. It fails if any node does not respond, or
// disagrees.
func (n Nodes) Trust(ctx context.Context) (b Block, err error) {
	first, last := int64(1), int64(0)
	seen := map[string]chain.Endpoint{}
	for _, e := range n.Endpoints {
		status, err := n.status(ctx, e)
		if err != nil {
			return b, err
		}
		if other, twice := seen[status.NodeID]; twice {
			return b, fault.New(fault.Config, "%s and %s are the same node, so they cannot confirm each other", other, e).
				Hint("specify two nodes run by different operators")
		}
		seen[status.NodeID] = e
		first = max(first, status.Earliest)
		if last == 0 || status.Height-1 < last { // the newest block has no final commit yet
			last = status.Height - 1
		}
	}
	if last < first {
		return b, fault.New(fault.Transient, "the RPC nodes have no block in common: "+
			"one node's blocks start at %d, and another node's end at %d", first, last).
			Hint("specify other RPC nodes")
	}
	// The light client can skip forward, but it verifies a snapshot below the trusted block one header at a time,
	// and gives up after 30 seconds. The trusted block is therefore as old as possible. The oldest tenth of the
	// blocks is avoided, because the nodes may prune it soon.
	for depth := max(minDepth, (last-first)/10*9); ; depth /= 2 {
		b.Height = max(first, last-depth)
		var at time.Time
		if b.Hash, at, err = n.Client.BlockHash(ctx, n.Endpoints[0], b.Height); err != nil {
			return b, err
		}
		if time.Since(at) < maxTrustedAge || depth == 0 {
			break
		}
	}
	for _, e := range n.Endpoints[1:] {
		hash, _, err := n.Client.BlockHash(ctx, e, b.Height)
		if err != nil {
			return b, err
		}
		if hash != b.Hash {
			return b, fault.New(fault.Config, "%s and %s disagree about block %d: the first reports hash %.12s... and the second %.12s...",
				n.Endpoints[0], e, b.Height, b.Hash, hash).
				Hint("one of the nodes is on a fork or is dishonest; identify that node and replace it with another RPC node")
		}
	}
	return b, nil
}

// status returns a node's status. It fails if the node is on another chain, or is catching up.
func (n Nodes) status(ctx context.Context, e chain.Endpoint) (chain.Node, error) {
	status, err := n.Client.Status(ctx, e)
	switch {
	case err != nil:
		return status, err
	case status.ChainID != n.ChainID:
		return status, fault.New(fault.Config, "%s is a node of chain %s, not of %s", e, status.ChainID, n.ChainID).
			Hint("check the node's address and the chain ID")
	case status.CatchingUp:
		return status, fault.New(fault.Transient, "%s is still catching up, at height %d", e, status.Height).
			Hint("specify another RPC node, or wait until the node is synced")
	}
	return status, nil
}

// Peers returns initial peers as id@host:port: the RPC nodes themselves, and nodes that they are connected to. It
// skips an RPC node that does not report its peers.
func (n Nodes) Peers(ctx context.Context) (all []string) {
	known := map[string]bool{}
	for _, e := range n.Endpoints {
		peers, _ := n.Client.Peers(ctx, e, maxPeers/len(n.Endpoints))
		for _, p := range peers {
			if id, _, _ := strings.Cut(p, "@"); !known[id] {
				known[id] = true
				all = append(all, p)
			}
		}
	}
	return all
}

// Endpoints parses a comma-separated list of RPC URLs. It requires two distinct URLs, because state sync does not
// trust a single node.
func Endpoints(list string) (all []chain.Endpoint, err error) {
	known := map[string]bool{}
	for text := range strings.SplitSeq(list, ",") {
		text = strings.TrimRight(strings.TrimSpace(text), "/")
		if text == "" {
			continue
		}
		u, err := comet.URL(chain.Endpoint(text))
		if err != nil {
			return nil, err
		}
		if u.Port() == "" { // older CometBFT versions do not infer the port from the scheme
			u.Host = fmt.Sprintf("%s:%d", u.Host, map[string]int{"http": 80, "https": 443}[u.Scheme])
		}
		if !known[u.String()] {
			known[u.String()] = true
			all = append(all, chain.Endpoint(u.String()))
		}
	}
	if len(all) < 2 {
		return nil, fault.New(fault.Config, "got %d distinct RPC nodes, but joining a chain requires two that agree", len(all)).
			Hint("specify two comma-separated RPC nodes run by different operators")
	}
	return all, nil
}
