package node

import (
	"context"
	"log/slog"
	"path/filepath"

	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/wrapper/join"
)

// This file limits the data that the chain binary's own pruning leaves to grow. A node that has joined an existing chain
// is left alone.

// growthLimits watches the data of a running node.
type growthLimits struct {
	wal   walTrimmer
	index *indexWatch // nil if the leftovers of pruning must stay
}

// limitGrowth does the maintenance for which the chain binary must be stopped, and returns the limits for its run. A
// failure is only logged, because it must not keep a validator from starting.
func (c Config) limitGrowth(stateSyncs bool, log *slog.Logger) *growthLimits {
	if c.Join.ChainID != "" {
		return nil
	}
	if err := c.restartSnapshotSeries(stateSyncs); err != nil {
		log.Warn("the node may not prune its states", "error", err)
	}
	limits := &growthLimits{wal: walTrimmer{home: c.Home}}
	if c.retainedBlocks() == 0 { // the user wants the whole history
		return limits
	}
	if backend := backendsIn(c.Home).Comet; backend != "" && backend != join.GoLevelDB {
		return limits
	}
	space := spaceOf(filepath.Join(c.Home, "data"))
	for _, data := range leftoversOf(c.Home) {
		if err := data.deleteIfNeeded(c.Home, space, log); err != nil {
			log.Warn("cannot delete what pruning has left, and the volume is filling up", "database", data.database, "error", err)
		}
	}
	limits.index = &indexWatch{home: c.Home, bytesAtStart: sizeOfFiles(filepath.Join(c.Home, indexDB))}
	return limits
}

// checkGrowth is called at each poll. It returns errVolumeFilling if the chain binary must restart.
func (m *monitor) checkGrowth(ctx context.Context, client *comet.Client, current sample) error {
	if m.growth == nil || current.status == nil || current.status.CatchingUp {
		return nil
	}
	m.growth.wal.trim(current.status.Height)
	watch := m.growth.index
	if watch == nil || !m.isInSync() || m.dataUnverified.Load() || !watch.needsRestart(ctx, client, m.rpc, *current.status) {
		return nil
	}
	return errVolumeFilling
}
