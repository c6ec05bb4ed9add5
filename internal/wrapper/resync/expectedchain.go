package resync

import (
	"context"
	"encoding/binary"
	"errors"
	"io/fs"
	"log/slog"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/wrapper/join"
)

// This file checks that an extracted snapshot archive belongs to the right chain, and that a node can catch up from its
// last block.

const requestTimeout = 5 * time.Second

// ExpectedChain describes the chain that an archive must belong to.
type ExpectedChain struct {
	ID string
	// RPCNodes are the RPC nodes that confirm the archive's last block. The chain ID is not enough, because two chains
	// may share an ID.
	RPCNodes []chain.Endpoint
	// UpgradeHeight is the height of the chain's last upgrade, or 0. If one of RPCNodes reports a later upgrade, the
	// height of that upgrade is used instead.
	UpgradeHeight int64
	// RPCNodesAreOnlyPeers is true if the node that gets the archive has no other peers than RPCNodes. One of RPCNodes
	// must then have the blocks that follow the archive.
	RPCNodesAreOnlyPeers bool
	// Backends are the database backends that the node is configured for.
	Backends join.Backends

	previousBackends join.Backends // backends of the previous data
}

// IsBeforeUpgrade reports whether chain data that ends at height needs the binary from before an upgrade. A node halts
// for an upgrade after block upgradeHeight-1, so data that ends with that block can use the new binary.
func IsBeforeUpgrade(height, upgradeHeight int64) bool { return height < upgradeHeight-1 }

// LastUpgradeHeight returns the height of the last upgrade that x/upgrade has applied; 0 if the node reports none. It reads
// the module's store directly, because the module's gRPC queries need the name of the upgrade.
func LastUpgradeHeight(ctx context.Context, client *comet.Client, endpoint chain.Endpoint) int64 {
	const (
		donePrefix = 0x01 // x/upgrade's key of an applied upgrade is this byte, an 8-byte height and a name
		pairsField = 1    // protobuf field of the response with the key-value pairs, which are sorted by key
		keyField   = 1    // protobuf field of a pair with its key
	)
	response, err := client.ABCIQuery(ctx, endpoint, "/store/upgrade/subspace", []byte{donePrefix}, 0)
	if err != nil || response.Code != 0 {
		return 0
	}
	key := lastProtoField(lastProtoField(response.Value, pairsField), keyField)
	// Before Cosmos SDK 0.46, the key had no height, and the name followed the prefix. The two formats differ in the
	// second byte, which is zero for any realistic height.
	if len(key) < 10 || key[0] != donePrefix || key[1] != 0 {
		return 0
	}
	return int64(binary.BigEndian.Uint64(key[1:9]))
}

// verify returns an error if the node cannot continue from the extracted data in dir. It returns ErrUnsupportedBackend
// if it cannot read the data.
func (c ExpectedChain) verify(ctx context.Context, dir string, log *slog.Logger) error {
	head, err := ReadHead(dir)
	switch {
	case errors.Is(err, ErrUnsupportedBackend):
		return err
	case errors.Is(err, fs.ErrNotExist):
		return fault.New(fault.Config, "the snapshot has no %s, or an incomplete one", join.StateDB).
			WithAdvice("use an archive of a node's whole data directory")
	case err != nil:
		return fault.New(fault.Config, "the snapshot is damaged: %w", err).WithAdvice("use another snapshot")
	case head.Height == 0:
		return fault.New(fault.Config, "the snapshot has no block").WithAdvice("use an archive of a synced node")
	case head.ChainID != c.ID:
		return fault.New(fault.Config, "the snapshot belongs to chain %q, not to %q", fault.Truncate(head.ChainID, 64), c.ID).
			WithAdvice("check the URL")
	}
	return c.compareWithNodes(ctx, head, log)
}

// compareWithNodes checks the archive's last block against c.RPCNodes. It returns an error if they have a different
// block at that height, or if the node that gets the archive could not catch up from there.
func (c ExpectedChain) compareWithNodes(ctx context.Context, head Head, log *slog.Logger) error {
	client, upgradeHeight := comet.New(comet.WithTimeout(requestTimeout)), c.UpgradeHeight
	var mismatch error
	var earliestHeights []int64
	for _, endpoint := range c.RPCNodes {
		status, err := client.Status(ctx, endpoint)
		if err != nil || status.ChainID != c.ID || status.CatchingUp {
			continue
		}
		upgradeHeight = max(upgradeHeight, LastUpgradeHeight(ctx, client, endpoint))
		earliestHeights = append(earliestHeights, status.Earliest)
		if head.Height > status.Height {
			mismatch = fault.New(fault.Config, "the snapshot belongs to another chain with the ID %q: it ends at height %d, and this chain is at %d",
				c.ID, head.Height, status.Height).
				WithAdvice("check the URL")
			continue
		}
		// One node that agrees is enough, because the others may have diverged or be behind.
		if hash, _, err := client.BlockHash(ctx, endpoint, head.Height); err == nil && hash != head.Hash {
			mismatch = fault.New(fault.Config, "the snapshot belongs to another chain with the ID %q: its block %d has hash %.12s..., not %.12s...",
				c.ID, head.Height, head.Hash, hash).
				WithAdvice("check the URL")
		} else if err == nil {
			mismatch = nil
			break
		}
	}
	switch {
	case mismatch != nil:
		return mismatch
	case IsBeforeUpgrade(head.Height, upgradeHeight):
		return fault.New(fault.Config, "the snapshot ends at height %d, before the chain's upgrade at height %d", head.Height, upgradeHeight).
			WithAdvice("use a newer snapshot")
	case len(earliestHeights) == 0:
		log.Warn("no node has confirmed the snapshot's last block", "height", head.Height)
	case slices.Min(earliestHeights) <= head.Height+1: // a node has the blocks that follow
	case c.RPCNodesAreOnlyPeers:
		return fault.New(fault.Config, "the snapshot ends at height %d, and no peer has the blocks below height %d",
			head.Height, slices.Min(earliestHeights)).
			WithAdvice("use a newer snapshot, or state sync")
	default:
		log.Warn("the known nodes have pruned the blocks that follow the snapshot", "height", head.Height, "earliest", slices.Min(earliestHeights))
	}
	return nil
}
