package node

import (
	"context"
	"slices"
	"time"

	chains "github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/wrapper/resync"
)

// This file keeps a node from starting with chain data from before a chain reset. It compares the last block on the
// volume with the peers' block at the same height.

const (
	// maxConcurrentComparisons limits how many peers are asked for a block at the same time.
	maxConcurrentComparisons = 8
	// compareTimeout limits each round of requests. Retries against a public RPC node could otherwise take much
	// longer.
	compareTimeout = 3 * time.Second
	// maxOrdinaryRestartAge separates an ordinary restart from a long downtime. If the volume's last block is younger,
	// the node does not wait for its peers to come up.
	maxOrdinaryRestartAge = time.Minute
)

// checkChainNotReset returns an error if the volume has chain data from before a chain reset. A chain that restarts
// from the same genesis with the same keys begins a new history of blocks. Commits of the previous history still have valid signatures,
// so a node with old data would spread them, and every validator that received them would halt.
//
// Only a peer's block can prove a reset, so the node starts if its peers are down or have no block to compare.
func (c Config) checkChainNotReset(ctx context.Context, local localNode) error {
	// If the last block cannot be read, there is nothing to compare: the volume is empty, its database backend is not supported, or its
	// data is damaged.
	head, err := resync.ReadHead(c.Home)
	if err != nil {
		return nil //nolint:nilerr // the chain binary reports damaged data itself
	}
	if head.Height == 0 || head.Time.IsZero() || len(local.peerHosts) == 0 {
		return nil
	}
	var maxWait time.Duration
	// When all nodes start together, no peer responds yet. A validator of the genesis must start anyway, because the
	// chain needs it for its first blocks. Every other node waits until a peer has a block to compare.
	if !local.inGenesis && !local.usesPublicRPC() && time.Since(head.Time) > maxOrdinaryRestartAge {
		maxWait = min(c.DNSSettleTime, c.PeerTimeout)
	}
	peersOnNewerHistory, sameHistoryCount := local.compareHistories(ctx, head, local.awaitBlocks(ctx, maxWait))
	if len(peersOnNewerHistory) > 0 { // ask again with a longer timeout, so that a refusal does not rest on the fastest peers alone
		peersOnNewerHistory, sameHistoryCount = local.compareHistories(ctx, head, local.peersWithBlocks(ctx, compareTimeout))
	}
	// The start is refused only if most of the compared peers have a newer history. A single peer that has lost its
	// volume may have restarted the chain alone, and a single public RPC node may be wrong.
	singlePublicNode := local.usesPublicRPC() && len(peersOnNewerHistory) < 2
	if len(peersOnNewerHistory) <= sameHistoryCount || singlePublicNode {
		return nil
	}
	return fault.New(fault.Refused, "the volume of %s belongs to a previous history of chain %s: "+
		"it ends with block %d of %s, and the chain on %s has replaced that block",
		c.Name, local.chainID, head.Height, head.Time.UTC().Format(time.RFC3339), fault.JoinNames(peersOnNewerHistory)).
		WithAdvice("if the chain was reset on purpose, delete the PersistentVolumeClaim and the pod of %s; "+
			"otherwise keep this volume and stop the nodes of the newer history; delete their claims only if that history is not needed", c.Name)
}

// awaitBlocks polls peersWithBlocks until it returns a peer, or until maxWait has passed.
func (n localNode) awaitBlocks(ctx context.Context, maxWait time.Duration) []peer {
	deadline, gracePeriod := time.Now().Add(maxWait), slowPeerGrace
	if n.usesPublicRPC() {
		gracePeriod = publicSlowPeerGrace
	}
	for range ticks(ctx, pollInterval) {
		if peers := n.peersWithBlocks(ctx, gracePeriod); len(peers) > 0 || !time.Now().Before(deadline) {
			return peers
		}
	}
	return nil
}

// peersWithBlocks returns the peers that are past the chain's first block. The first block is the same in every history, so it cannot
// show a reset. Once a synced peer has responded, it waits at most gracePeriod for the other peers.
func (n localNode) peersWithBlocks(ctx context.Context, gracePeriod time.Duration) []peer {
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	peers, _ := n.queryPeersWithin(ctx, n.rpcClient(), gracePeriod) // a peer that does not respond is no evidence
	return slices.DeleteFunc(peers, func(p peer) bool { return p.Height <= max(1, n.initialHeight) })
}

// compareHistories returns the names of the peers whose chain has replaced the volume's last block, and the number
// of peers that have the same block.
func (n localNode) compareHistories(ctx context.Context, head resync.Head, peers []peer) (peersOnNewerHistory []string, sameHistoryCount int) {
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	client, ownHead := n.rpcClient(), chains.Node{Height: head.Height, BlockTime: head.Time}
	histories := concurrent.Map(peers, maxConcurrentComparisons, func(p peer) chains.HistoryComparison {
		return chains.CompareHistory(ownHead, p.Node, func(height int64) (time.Time, error) {
			_, blockTime, err := client.BlockHash(ctx, p.rpc, height)
			return blockTime, err
		})
	})
	for i, history := range histories {
		switch history {
		case chains.NewerHistory:
			peersOnNewerHistory = append(peersOnNewerHistory, peers[i].name)
		case chains.SameHistory:
			sameHistoryCount++
		}
	}
	slices.Sort(peersOnNewerHistory)
	return peersOnNewerHistory, sameHistoryCount
}
