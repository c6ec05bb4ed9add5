package node

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/opt"

	"github.com/rollcall-dev/rollcall/internal/wrapper/join"
	"github.com/rollcall-dev/rollcall/internal/wrapper/resync"
)

// Cosmos SDK 0.50 and 0.53 prune states only along an unbroken series of the node's own snapshots that begins at
// height 0 (cosmossdk.io/store, pruning/manager.go). A state sync, another interval or a kill during a snapshot breaks
// that series, and the node then never prunes again. This file lets the series begin anew at each start.

const (
	// snapshotSeriesKey is the key in application.db whose value lists the heights of the series, 8 bytes each.
	snapshotSeriesKey = "s/prunesnapshotheights"
	// unreachableHeight replaces that list. The SDK sorts the list, so the node's next snapshot becomes its first entry.
	unreachableHeight = 1 << 62
)

// restartSnapshotSeries lets the node prune its states from its next snapshot on. It needs the backend goleveldb.
func (c Config) restartSnapshotSeries(stateSyncs bool) (err error) {
	interval := uint64(c.configuredSnapshotInterval())
	backend := backendsIn(c.Home).App
	if stateSyncs && !c.mayOverrideBackend() { // the database does not exist yet
		backend = resync.ConfiguredBackends(filepath.Join(c.Home, "config")).App
	}
	if interval == 0 || backend != join.GoLevelDB {
		return nil
	}
	db, err := leveldb.OpenFile(filepath.Join(c.Home, join.AppDB), nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	heights, err := db.Get([]byte(snapshotSeriesKey), nil)
	if err != nil && !errors.Is(err, leveldb.ErrNotFound) {
		return err
	}
	// Only earlier versions of the SDK keep consecutive snapshots in the list. They need it to prune those heights later.
	if len(heights) >= 16 && binary.BigEndian.Uint64(heights)+interval == binary.BigEndian.Uint64(heights[8:]) {
		return nil
	}
	return db.Put([]byte(snapshotSeriesKey), binary.BigEndian.AppendUint64(nil, unreachableHeight), &opt.WriteOptions{Sync: true})
}

// backendsIn returns the backends of the databases in a node's home.
func backendsIn(home string) (backends join.Backends) {
	files, _ := fs.Glob(os.DirFS(home), "data/*.db/*") // the pattern is valid
	for _, file := range files {
		backends.DetectFromFile(file)
	}
	return backends
}
