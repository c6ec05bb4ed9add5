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

// This file queries public RPC nodes for what a state sync needs: a block that the light client can trust, and initial
// peers.

const (
	// minTrustedDepth is the minimum distance, in blocks, between the chain's head and the first block that FindTrustedBlock tries.
	minTrustedDepth = 2000
	// maxTrustedAge is the maximum age of the trusted block. CometBFT's default trust period is a week.
	maxTrustedAge = 3 * 24 * time.Hour
	// maxPeers is how many initial peers a node gets. It finds more by peer exchange.
	maxPeers = 10
)

// TrustedBlock is the trusted block from which a state sync's light client starts.
type TrustedBlock struct {
	Height int64
	Hash   string // uppercase hex
}

// RPCNodes are public RPC nodes of a chain.
type RPCNodes struct {
	ChainID   string
	Endpoints []chain.Endpoint
	Client    *comet.Client
}

// FindTrustedBlock returns a block for which all nodes report the same hash. It fails if any node does not respond, or reports a
// different hash.
func (n RPCNodes) FindTrustedBlock(ctx context.Context) (block TrustedBlock, err error) {
	first, last := int64(1), int64(0) // the range of blocks that all nodes have
	endpointByNodeID := map[string]chain.Endpoint{}
	for _, endpoint := range n.Endpoints {
		status, err := n.syncedStatus(ctx, endpoint)
		if err != nil {
			return block, err
		}
		if other, isDuplicate := endpointByNodeID[status.NodeID]; isDuplicate {
			return block, fault.New(fault.Config, "%s and %s are the same node, so they cannot confirm each other", other, endpoint).
				WithAdvice("specify two nodes run by different operators")
		}
		endpointByNodeID[status.NodeID] = endpoint
		first = max(first, status.Earliest)
		if last == 0 || status.Height-1 < last { // the newest block has no final commit yet
			last = status.Height - 1
		}
	}
	if last < first {
		return block, fault.New(fault.Transient, "the RPC nodes have no block in common: "+
			"one node's blocks start at %d, and another node's end at %d", first, last).
			WithAdvice("specify other RPC nodes")
	}
	// The light client must verify the header at the snapshot's height. If that height is above the trusted block, it can skip the
	// headers in between. If it is below, the client goes back one header at a time, and gives up after 30 seconds. The trusted block
	// should therefore be as old as possible. The oldest tenth of the blocks is avoided, because the nodes may prune it soon. If the
	// block is older than maxTrustedAge, a block at half the depth is tried.
	for depth := max(minTrustedDepth, (last-first)/10*9); ; depth /= 2 {
		block.Height = max(first, last-depth)
		var blockTime time.Time
		if block.Hash, blockTime, err = n.Client.BlockHash(ctx, n.Endpoints[0], block.Height); err != nil {
			return block, err
		}
		if time.Since(blockTime) < maxTrustedAge || depth == 0 {
			break
		}
	}
	for _, endpoint := range n.Endpoints[1:] {
		hash, _, err := n.Client.BlockHash(ctx, endpoint, block.Height)
		if err != nil {
			return block, err
		}
		if hash != block.Hash {
			return block, fault.New(fault.Config, "%s and %s disagree about block %d: the first reports hash %.12s... and the second %.12s...",
				n.Endpoints[0], endpoint, block.Height, block.Hash, hash).
				WithAdvice("one of the nodes is on a fork or is dishonest; identify that node and replace it with another RPC node")
		}
	}
	return block, nil
}

// syncedStatus returns a node's status. It fails if the node is on another chain, or is catching up.
func (n RPCNodes) syncedStatus(ctx context.Context, endpoint chain.Endpoint) (chain.Node, error) {
	status, err := n.Client.Status(ctx, endpoint)
	switch {
	case err != nil:
		return status, err
	case status.ChainID != n.ChainID:
		return status, fault.New(fault.Config, "%s is a node of chain %s, not of %s", endpoint, status.ChainID, n.ChainID).
			WithAdvice("check the node's address and the chain ID")
	case status.CatchingUp:
		return status, fault.New(fault.Transient, "%s is still catching up, at height %d", endpoint, status.Height).
			WithAdvice("specify another RPC node, or wait until the node is synced")
	}
	return status, nil
}

// Peers returns initial peers as id@host:port: the RPC nodes themselves, and nodes that they are connected to. It
// skips an RPC node that does not report its peers.
func (n RPCNodes) Peers(ctx context.Context) (result []string) {
	seenBefore := map[string]bool{}
	for _, endpoint := range n.Endpoints {
		peers, _ := n.Client.Peers(ctx, endpoint, maxPeers/len(n.Endpoints))
		for _, p := range peers {
			if id, _, _ := strings.Cut(p, "@"); !seenBefore[id] {
				seenBefore[id] = true
				result = append(result, p)
			}
		}
	}
	return result
}

// ParseEndpoints parses a comma-separated list of RPC URLs. It requires two distinct URLs, because state sync does not
// trust a single node.
func ParseEndpoints(list string) (result []chain.Endpoint, err error) {
	seenBefore := map[string]bool{}
	for text := range strings.SplitSeq(list, ",") {
		text = strings.TrimRight(strings.TrimSpace(text), "/")
		if text == "" {
			continue
		}
		u, err := comet.ParseEndpoint(chain.Endpoint(text))
		if err != nil {
			return nil, err
		}
		if u.Port() == "" { // older CometBFT versions do not infer the port from the scheme
			u.Host = fmt.Sprintf("%s:%d", u.Host, map[string]int{"http": 80, "https": 443}[u.Scheme])
		}
		if !seenBefore[u.String()] {
			seenBefore[u.String()] = true
			result = append(result, chain.Endpoint(u.String()))
		}
	}
	if len(result) < 2 {
		return nil, fault.New(fault.Config, "got %d distinct RPC nodes, but joining a chain requires two that agree", len(result)).
			WithAdvice("specify two comma-separated RPC nodes run by different operators")
	}
	return result, nil
}
