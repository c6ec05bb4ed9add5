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
	// compareTimeout bounds each round of requests, which a public node's retries could prolong.
	compareTimeout = 3 * time.Second
	// restartAge is the age up to which a volume's last block indicates an ordinary restart.
	restartAge = time.Minute
)

// refusePreviousHistory refuses chain data that a reset has left behind. With the same genesis and keys, its commits
// are valid on the new chain, and halt every validator that receives them.
//
// Only a peer's block is evidence, so a node starts if its peers are down, or have no block to compare.
func (c Config) refusePreviousHistory(ctx context.Context, s subject) error {
	head, err := resync.ReadHead(c.Home)
	if err != nil || head.Height == 0 || head.Time.IsZero() || len(s.hosts) == 0 {
		return nil //nolint:nilerr // the volume is empty or has another backend, or the chain binary reports the damage
	}
	var patience time.Duration
	// In a cold start no peer responds yet. The genesis nodes begin every history, so the other nodes let them go first.
	if !s.inGenesis && !s.public() && time.Since(head.Time) > restartAge {
		patience = min(c.Settle, c.Wait)
	}
	newer, same := s.compareHistories(ctx, head, s.awaitBlocks(ctx, patience))
	if len(newer) > 0 { // slower peers count too, now that the start is in doubt
		newer, same = s.compareHistories(ctx, head, s.peersWithBlocks(ctx, compareTimeout))
	}
	// A node that has lost its volume may have restarted the chain alone, and one public node may be wrong.
	if len(newer) <= same || s.public() && len(newer) < 2 {
		return nil
	}
	return fault.New(fault.Refused, "the volume of %s belongs to a previous history of chain %s: it ends with block %d of %s, and the chain on %s has replaced that block",
		c.Name, s.chainID, head.Height, head.Time.UTC().Format(time.RFC3339), fault.Names(newer)).
		Hint("if the chain was reset on purpose, delete the PersistentVolumeClaim and the pod of %s; "+
			"otherwise keep this volume, stop the nodes of the newer history, and delete their claims", c.Name)
}

// awaitBlocks is peersWithBlocks, but waits for the first such peer for as long as patience.
func (s subject) awaitBlocks(ctx context.Context, patience time.Duration) []peer {
	deadline, limit := time.Now().Add(patience), straggle
	if s.public() {
		limit = publicStraggle
	}
	for range ticks(ctx, pollEvery) {
		if peers := s.peersWithBlocks(ctx, limit); len(peers) > 0 || !time.Now().Before(deadline) {
			return peers
		}
	}
	return nil
}

// peersWithBlocks returns the peers that are past the first block, which is the same in every history. limit is
// that of surveyWithin.
func (s subject) peersWithBlocks(ctx context.Context, limit time.Duration) []peer {
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	peers, _ := s.surveyWithin(ctx, s.client(), limit) // a peer that does not respond is no evidence
	return slices.DeleteFunc(peers, func(p peer) bool { return p.Height <= max(1, s.initialHeight) })
}

// compareHistories names the peers that have replaced a volume's last block, and counts those that have it.
func (s subject) compareHistories(ctx context.Context, head resync.Head, peers []peer) (newer []string, same int) {
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	client, own := s.client(), chains.Node{Height: head.Height, BlockTime: head.Time}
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
