package node

import (
	"context"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/resync"
	chains "github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

const (
	// comparedPeers bounds the concurrent requests for a block.
	comparedPeers = 8
	// compareTimeout limits each round of requests. Retries against a public RPC node could otherwise take much
	// longer.
	compareTimeout = 3 * time.Second
	// restartAge is the age up to which a volume's last block indicates an ordinary restart.
	restartAge = time.Minute
)

// refusePreviousHistory refuses chain data from before a chain reset. A chain that restarts from the same genesis
// with the same keys begins a new history of blocks. Commits of the previous history are still valid on it, and
// halt every validator that receives them.
//
// Only a peer's block can prove a reset, so the node starts if its peers are down or have no block to compare.
func (c Config) refusePreviousHistory(ctx context.Context, local localNode) error {
	head, err := resync.ReadHead(c.Home)
	if err != nil {
		return nil //nolint:nilerr // the volume is empty or has another backend, or the chain binary reports the damage
	}
	if head.Height == 0 || head.Time.IsZero() || len(local.peerHosts) == 0 {
		return nil
	}
	var maxWait time.Duration
	// When all nodes start together, no peer responds yet. The genesis validators produce the first blocks of every
	// history, so the other nodes wait for them.
	if !local.inGenesis && !local.usesPublicRPC() && time.Since(head.Time) > restartAge {
		maxWait = min(c.Settle, c.Wait)
	}
	newer, same := local.compareHistories(ctx, head, local.awaitBlocks(ctx, maxWait))
	if len(newer) > 0 { // before the start is refused, include the slower peers
		newer, same = local.compareHistories(ctx, head, local.peersWithBlocks(ctx, compareTimeout))
	}
	// A minority proves no reset: a node that has lost its volume may have restarted the chain alone.
	// A single public RPC node may be wrong too.
	singlePublicNode := local.usesPublicRPC() && len(newer) < 2
	if len(newer) <= same || singlePublicNode {
		return nil
	}
	return fault.New(fault.Refused, "the volume of %s belongs to a previous history of chain %s: "+
		"it ends with block %d of %s, and the chain on %s has replaced that block",
		c.Name, local.chainID, head.Height, head.Time.UTC().Format(time.RFC3339), fault.Names(newer)).
		Hint("if the chain was reset on purpose, delete the PersistentVolumeClaim and the pod of %s; "+
			"otherwise keep this volume, stop the nodes of the newer history, and delete their claims", c.Name)
}

// awaitBlocks polls peersWithBlocks until it returns a peer, or until maxWait has passed.
func (n localNode) awaitBlocks(ctx context.Context, maxWait time.Duration) []peer {
	deadline, limit := time.Now().Add(maxWait), slowPeerGrace
	if n.usesPublicRPC() {
		limit = publicSlowPeerGrace
	}
	for range ticks(ctx, pollEvery) {
		if peers := n.peersWithBlocks(ctx, limit); len(peers) > 0 || !time.Now().Before(deadline) {
			return peers
		}
	}
	return nil
}

// peersWithBlocks returns the peers that are past the first block, which is the same in every history. Once a
// synced peer has responded, it waits at most limit for the others.
func (n localNode) peersWithBlocks(ctx context.Context, limit time.Duration) []peer {
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	peers, _ := n.queryPeersWithin(ctx, n.client(), limit) // a peer that does not respond is no evidence
	return slices.DeleteFunc(peers, func(p peer) bool { return p.Height <= max(1, n.initialHeight) })
}

// compareHistories returns the names of the peers whose chain has replaced the volume's last block, and the number
// of peers that have the same block.
func (n localNode) compareHistories(ctx context.Context, head resync.Head, peers []peer) (newer []string, same int) {
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	client, own := n.client(), chains.Node{Height: head.Height, BlockTime: head.Time}
	histories := concurrent.Map(peers, comparedPeers, func(p peer) chains.History {
		return chains.CompareHistory(own, p.Node, func(height int64) (time.Time, error) {
			_, at, err := client.BlockHash(ctx, p.rpc, height)
			return at, err
		})
	})
	for i, history := range histories {
		switch history {
		case chains.NewerHistory:
			newer = append(newer, peers[i].name)
		case chains.SameHistory:
			same++
		}
	}
	slices.Sort(newer)
	return newer, same
}
