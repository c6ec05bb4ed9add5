package node

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/opt"
	"github.com/syndtr/goleveldb/leveldb/util"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/wrapper/join"
)

// Two kinds of data grow with every block, even an empty one, and no setting prunes them: CometBFT's index of block events,
// and the SDK's commit info of each state. This file deletes those leftovers while the chain binary is stopped.

const (
	indexDB           = "data/tx_index.db"
	blockEventsPrefix = "block_events"
	// maxCopiedBytes limits the rest of a database, which is copied meanwhile, so that the validator is not jailed.
	maxCopiedBytes = 384 << 20
)

// leftovers are the keys of a database that the node does not need.
type leftovers struct {
	database string // relative to the node's home
	keys     util.Range
	// stillNeeded returns the exceptions among those keys. It may be nil.
	stillNeeded func(*leveldb.DB) ([][]byte, error)
}

// blockEvents shares its database with the index of transactions, which stays.
func blockEvents() leftovers {
	return leftovers{database: indexDB, keys: *util.BytesPrefix([]byte(blockEventsPrefix))}
}

// commitInfos are the keys s/HEIGHT of the states that the node has pruned (cosmossdk.io/store, rootmulti/store.go).
func commitInfos(keptStates int64) leftovers {
	const margin = 1000 // pruning runs only at intervals
	return leftovers{
		database: join.AppDB,
		keys:     util.Range{Start: []byte("s/0"), Limit: []byte("s/:")}, // the colon follows the digits
		stillNeeded: func(db *leveldb.DB) (keys [][]byte, err error) {
			value, err := db.Get([]byte("s/latest"), nil) // a google.protobuf.Int64Value
			if err != nil {
				return nil, fmt.Errorf("read the latest height: %w", err)
			}
			latest, length := protowire.ConsumeVarint(value[min(1, len(value)):])
			if _, err := db.Get(fmt.Append(nil, "s/", latest), nil); err != nil || length != len(value)-1 {
				return nil, errors.New("the latest height has an unknown format")
			}
			for height := int64(latest); height >= max(1, int64(latest)-keptStates-margin); height-- {
				keys = append(keys, fmt.Append(nil, "s/", height))
			}
			return keys, nil
		},
	}
}

// leftoversOf returns the leftovers in the databases that have the backend goleveldb.
func leftoversOf(home string) (all []leftovers) {
	backends := backendsIn(home)
	if backends.Comet == join.GoLevelDB {
		all = append(all, blockEvents())
	}
	settings, _ := readSettings(filepath.Join(home, "config", "app.toml"), "app.toml") // without the file, all states stay
	keptStates, err := strconv.ParseInt(fmt.Sprint(settings["pruning-keep-recent"]), 10, 64)
	if backends.App == join.GoLevelDB && settings["pruning"] == "custom" && err == nil {
		all = append(all, commitInfos(keptStates))
	}
	return all
}

// deleteIfNeeded replaces the database with a copy that lacks the leftovers, if the volume needs their space. The time for
// a copy does not grow with the leftovers, whereas deleting millions of keys would take minutes.
func (l leftovers) deleteIfNeeded(home string, space volumeSpace, log *slog.Logger) (err error) {
	dir, spare := filepath.Join(home, l.database), filepath.Join(home, l.database+".part")
	if err := os.RemoveAll(spare); err != nil || !space.needsBytes(sizeOfFiles(dir)) {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(spare)) }()
	freed, err := l.copyRest(dir, spare, space)
	if err != nil || freed == 0 {
		return err
	}
	// An exchange is atomic, so a kill never leaves the node without its database.
	if err := unix.Renameat2(unix.AT_FDCWD, spare, unix.AT_FDCWD, dir, unix.RENAME_EXCHANGE); err != nil {
		return fmt.Errorf("replace the database: %w", err)
	}
	log.Info("deleted what pruning has left", "database", l.database, "freed", join.FormatSize(freed))
	return nil
}

// copyRest copies a database without the leftovers, and returns their size. It returns 0, and makes no copy, if they are
// too small to matter.
func (l leftovers) copyRest(dir, target string, space volumeSpace) (freed int64, err error) {
	db, err := leveldb.OpenFile(dir, &opt.Options{ErrorIfMissing: true})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	sizes, err := db.SizeOf([]util.Range{l.keys})
	if err != nil || !space.needsBytes(sizes.Sum()) {
		return 0, err
	}
	if rest := sizeOfFiles(dir) - sizes.Sum(); rest > maxCopiedBytes {
		return 0, fmt.Errorf("its other data takes %s, which is too much to copy", join.FormatSize(rest))
	}
	var needed [][]byte
	if l.stillNeeded != nil {
		if needed, err = l.stillNeeded(db); err != nil {
			return 0, err
		}
	}
	ranges := []util.Range{{Limit: l.keys.Start}, {Start: l.keys.Limit}}
	for _, key := range needed {
		ranges = append(ranges, util.Range{Start: key, Limit: append(key[:len(key):len(key)], 0)})
	}
	return sizes.Sum(), copyRanges(db, target, ranges)
}

// copyRanges creates a database with some of another database's keys.
func copyRanges(source *leveldb.DB, dir string, ranges []util.Range) (err error) {
	target, err := leveldb.OpenFile(dir, nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, target.Close()) }()
	transaction, err := target.OpenTransaction() // writes sorted tables instead of a journal
	if err != nil {
		return err
	}
	for _, keys := range ranges {
		entries := source.NewIterator(&keys, nil)
		for err == nil && entries.Next() {
			err = transaction.Put(entries.Key(), entries.Value(), nil)
		}
		err = errors.Join(err, entries.Error())
		entries.Release()
	}
	if err != nil {
		return err
	}
	return transaction.Commit()
}
