package resync

import (
	"context"
	"encoding/binary"
	"errors"
	"io/fs"
	"log/slog"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/join"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

const requestTimeout = 5 * time.Second

// Chain describes the chain that an archive must belong to.
type Chain struct {
	ID string
	// Nodes are the RPC nodes that confirm the archive's last block. The chain ID is not enough, because two chains
	// may share an ID.
	Nodes []chain.Endpoint
	// UpgradeHeight is the height of the last upgrade, or 0. A higher value from Nodes takes precedence.
	UpgradeHeight int64
	// OnlyPeers is true if the node has no peers apart from Nodes.
	OnlyPeers bool
	// Backends are those that the node is configured for.
	Backends join.Backends

	existing join.Backends // backends of the previous data
}

// Predates reports whether data at a height needs the binary from before an upgrade. A node that
// has halted for the upgrade has executed the block before it.
func Predates(height, upgradeHeight int64) bool { return height < upgradeHeight-1 }

// LastUpgrade returns the height of the last upgrade that x/upgrade has applied; 0 if the node
// reports none. The module's queries need a plan's name, so this reads its store.
func LastUpgrade(ctx context.Context, client *comet.Client, e chain.Endpoint) int64 {
	const (
		donePrefix = 0x01 // x/upgrade's key of an applied upgrade is this byte, an 8-byte height and a name
		pairsField = 1    // in the response, sorted by key
		keyField   = 1    // in a pair
	)
	answer, err := client.ABCIQuery(ctx, e, "/store/upgrade/subspace", []byte{donePrefix}, 0)
	if err != nil || answer.Code != 0 {
		return 0
	}
	key := lastField(lastField(answer.Value, pairsField), keyField)
	// A height begins with a zero byte. Before Cosmos SDK 0.46, the name followed the prefix instead.
	if len(key) < 10 || key[0] != donePrefix || key[1] != 0 {
		return 0
	}
	return int64(binary.BigEndian.Uint64(key[1:9]))
}

// verify refuses extracted data that the node cannot continue from. It returns ErrBackend if it
// cannot read the data.
func (c Chain) verify(ctx context.Context, dir string, log *slog.Logger) error {
	head, err := ReadHead(dir)
	switch {
	case errors.Is(err, ErrBackend):
		return err
	case errors.Is(err, fs.ErrNotExist):
		return fault.New(fault.Config, "the snapshot has no %s, or an incomplete one", join.StateDB).
			Hint("use an archive of a node's whole data directory")
	case err != nil:
		return fault.New(fault.Config, "the snapshot is damaged: %w", err).Hint("use another snapshot")
	case head.Height == 0:
		return fault.New(fault.Config, "the snapshot has no block").Hint("use an archive of a synced node")
	case head.ChainID != c.ID:
		return fault.New(fault.Config, "the snapshot belongs to chain %q, not to %q", fault.Clip(head.ChainID, 64), c.ID).
			Hint("check the URL")
	}
	return c.compare(ctx, head, log)
}

// compare checks the archive's last block against the chain's nodes. It returns an error if the nodes have a
// different block, or if a node could not catch up from that block.
func (c Chain) compare(ctx context.Context, head Head, log *slog.Logger) error {
	client, upgrade := comet.New(comet.WithTimeout(requestTimeout)), c.UpgradeHeight
	var mismatch error
	var earliest []int64
	for _, e := range c.Nodes {
		n, err := client.Status(ctx, e)
		if err != nil || n.ChainID != c.ID || n.CatchingUp {
			continue
		}
		upgrade = max(upgrade, LastUpgrade(ctx, client, e))
		earliest = append(earliest, n.Earliest)
		if head.Height > n.Height {
			mismatch = fault.New(fault.Config, "the snapshot belongs to another chain with the ID %q: it ends at height %d, and this chain is at %d",
				c.ID, head.Height, n.Height).
				Hint("check the URL")
			continue
		}
		// One node that agrees is enough, because the others may have diverged or be behind.
		if hash, _, err := client.BlockHash(ctx, e, head.Height); err == nil && hash != head.Hash {
			mismatch = fault.New(fault.Config, "the snapshot belongs to another chain with the ID %q: its block %d has hash %.12s..., not %.12s...",
				c.ID, head.Height, head.Hash, hash).
				Hint("check the URL")
		} else if err == nil {
			mismatch = nil
			break
		}
	}
	switch {
	case mismatch != nil:
		return mismatch
	case Predates(head.Height, upgrade):
		return fault.New(fault.Config, "the snapshot ends at height %d, before the chain's upgrade at height %d", head.Height, upgrade).
			Hint("use a newer snapshot")
	case len(earliest) == 0:
		log.Warn("no node has confirmed the snapshot's last block", "height", head.Height)
	case slices.Min(earliest) <= head.Height+1: // a node has the blocks that follow
	case c.OnlyPeers:
		return fault.New(fault.Config, "the snapshot ends at height %d, and no peer has the blocks below height %d",
			head.Height, slices.Min(earliest)).
			Hint("use a newer snapshot, or state sync")
	default:
		log.Warn("the known nodes have pruned the blocks that follow the snapshot", "height", head.Height, "earliest", slices.Min(earliest))
	}
	return nil
}
