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
	// minDepth is how far below the head the search for the trusted block begins, at least.
	minDepth = 2000
	// oldest is how old that block may be. CometBFT trusts it for a week by default.
	oldest = 3 * 24 * time.Hour
	// peers are enough to find the others.
	peers = 10
)

// Block is one that a node may begin its trust with.
type Block struct {
	Height int64
	Hash   string // uppercase hex
}

// Nodes are RPC nodes of a chain that others run.
type Nodes struct {
	ChainID   string
	Endpoints []chain.Endpoint
	Client    *comet.Client
}

// Trust returns a block that all nodes have with the same hash. One that doesn't answer, or
// disagrees, is an error.
func (n Nodes) Trust(ctx context.Context) (b Block, err error) {
	first, last := int64(1), int64(0)
	seen := map[string]chain.Endpoint{}
	for _, e := range n.Endpoints {
		is, err := n.status(ctx, e)
		if err != nil {
			return b, err
		}
		if other, twice := seen[is.NodeID]; twice {
			return b, fault.New(fault.Config, "%s and %s are the same node, so they cannot confirm each other", other, e).
				Hint("specify two nodes run by different operators")
		}
		seen[is.NodeID] = e
		first = max(first, is.Earliest)
		if last == 0 || is.Height-1 < last { // the newest block has no final commit yet
			last = is.Height - 1
		}
	}
	if last < first {
		return b, fault.New(fault.Transient, "the RPC nodes have no block in common: "+
			"one node's blocks start at %d, and another node's end at %d", first, last).
			Hint("specify other RPC nodes")
	}
	// The light client skips forwards, but verifies a snapshot below the trusted block one header at a time, and gives up
	// after 30 seconds. So the block is as old as possible, except for the tenth that the nodes would prune next.
	for back := max(minDepth, (last-first)/10*9); ; back /= 2 {
		b.Height = max(first, last-back)
		var at time.Time
		if b.Hash, at, err = n.Client.BlockHash(ctx, n.Endpoints[0], b.Height); err != nil {
			return b, err
		}
		if time.Since(at) < oldest || back == 0 {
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

// status asks a node that should be of the chain, and up to date.
func (n Nodes) status(ctx context.Context, e chain.Endpoint) (chain.Node, error) {
	is, err := n.Client.Status(ctx, e)
	switch {
	case err != nil:
		return is, err
	case is.ChainID != n.ChainID:
		return is, fault.New(fault.Config, "%s is a node of chain %s, not of %s", e, is.ChainID, n.ChainID).
			Hint("check the node's address and the chain ID")
	case is.CatchingUp:
		return is, fault.New(fault.Transient, "%s is still catching up, at height %d", e, is.Height).
			Hint("specify another RPC node, or wait until the node is synced")
	}
	return is, nil
}

// Peers returns some of the chain's nodes, as id@host:port: those asked and who they are
// connected with. What a node doesn't tell is left out.
func (n Nodes) Peers(ctx context.Context) (all []string) {
	known := map[string]bool{}
	for _, e := range n.Endpoints {
		some, _ := n.Client.Peers(ctx, e, peers/len(n.Endpoints))
		for _, p := range some {
			if id, _, _ := strings.Cut(p, "@"); !known[id] {
				known[id] = true
				all = append(all, p)
			}
		}
	}
	return all
}

// Endpoints reads a list of RPC addresses that are apart by commas: at least two different
// ones, since state sync takes a block from no single node.
func Endpoints(list string) (all []chain.Endpoint, err error) {
	known := map[string]bool{}
	for text := range strings.SplitSeq(list, ",") {
		if text = strings.TrimRight(strings.TrimSpace(text), "/"); text == "" {
			continue
		}
		u, err := comet.URL(chain.Endpoint(text))
		if err != nil {
			return nil, err
		}
		if u.Port() == "" { // older nodes don't know the usual ones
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
