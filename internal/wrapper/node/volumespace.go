package node

import (
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	chains "github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
)

// This file decides when a node restarts its chain binary to delete the leftovers of pruning.

const (
	// These are shares of the volume. Leftovers are deleted if less than lowSpace is free, and they take at least
	// minFreedShare. Below criticalSpace, the node restarts for that even while another validator is down.
	lowSpace, criticalSpace, minFreedShare = 0.25, 0.1, 0.05

	spaceCheckInterval = 5 * time.Second
	// blocksPerTurn is for how many blocks it is one validator's turn to restart.
	blocksPerTurn = 10
)

var errVolumeFilling = errors.New("the volume is filling up with data that pruning has left")

// volumeSpace is the capacity of a file system, and the share of it that is free.
type volumeSpace struct {
	bytes int64
	free  float64
}

func spaceOf(dir string) volumeSpace {
	var stat unix.Statfs_t
	if err := unix.Statfs(dir, &stat); err != nil || stat.Blocks == 0 {
		return volumeSpace{free: 1}
	}
	return volumeSpace{bytes: int64(stat.Blocks) * int64(stat.Bsize), free: float64(stat.Bavail) / float64(stat.Blocks)} //nolint:unconvert // the types depend on the architecture
}

// needsBytes reports whether the volume is so full that it is worth freeing that many bytes.
func (s volumeSpace) needsBytes(bytes int64) bool {
	return s.free < lowSpace && float64(bytes) >= minFreedShare*float64(s.bytes)
}

// indexWatch decides when a running node must restart. It watches the index, which has the most leftovers.
type indexWatch struct {
	home string
	// bytesAtStart is the size of the index when the chain binary started. Only growth beyond it causes a restart, so an
	// index that could not be deleted causes no loop.
	bytesAtStart int64
	checkedAt    time.Time
	space        volumeSpace
	isDue        bool
}

// needsRestart is called at each poll of a synced node.
func (w *indexWatch) needsRestart(ctx context.Context, client *comet.Client, rpc chains.Endpoint, own chains.Node) bool {
	if time.Since(w.checkedAt) >= spaceCheckInterval {
		w.checkedAt, w.space = time.Now(), spaceOf(filepath.Join(w.home, "data"))
		w.isDue = w.space.free < lowSpace && w.space.needsBytes(sizeOfFiles(filepath.Join(w.home, indexDB))-w.bytesAtStart)
	}
	if !w.isDue {
		return false
	}
	commits, err := client.Commits(ctx, rpc, own.Height-1, own.Height-1)
	return err == nil && len(commits) == 1 && mayRestartAfter(commits[0], own.Address, w.space)
}

// mayRestartAfter reports whether the validator with an address may restart now. All volumes fill at the same rate, so the
// validators take turns by height. A restart begins early in the turn, so that the next validator sees the missing vote.
func mayRestartAfter(commit chains.Commit, address string, space volumeSpace) bool {
	validators := slices.Sorted(maps.Keys(commit.Votes))
	position := slices.Index(validators, address)
	if position < 0 {
		return true
	}
	isOwnTurn := commit.Height/blocksPerTurn%int64(len(validators)) == int64(position) && commit.Height%blocksPerTurn < blocksPerTurn/2
	anotherIsDown := slices.ContainsFunc(validators, func(other string) bool { return other != address && !commit.Signed(other) })
	return isOwnTurn && (!anotherIsDown || space.free < criticalSpace)
}
