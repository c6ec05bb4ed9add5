package join

import (
	"path"
	"slices"
	"strings"
)

// Backend is a database backend, as db_backend in config.toml names it; empty if it is unknown.
type Backend string

// The backends that their files identify.
const (
	GoLevelDB Backend = "goleveldb"
	PebbleDB  Backend = "pebbledb"
	RocksDB   Backend = "rocksdb"
	BadgerDB  Backend = "badgerdb"
	BoltDB    Backend = "boltdb"
)

// bySpecificity orders the backends so that each may also have the files of those before it.
var bySpecificity = []Backend{"", GoLevelDB, PebbleDB, RocksDB, BadgerDB, BoltDB}

// Backends are those of CometBFT's databases and of the application's.
type Backends struct{ Comet, App Backend }

// Note adds the evidence of one file, whose path is relative to a node's home.
func (b *Backends) Note(file string) {
	for database, known := range map[string]*Backend{StateDB: &b.Comet, AppDB: &b.App} {
		if shown := backendOf(database, file); slices.Index(bySpecificity, shown) > slices.Index(bySpecificity, *known) {
			*known = shown
		}
	}
}

func backendOf(database, file string) Backend {
	switch name := path.Base(file); {
	case file == database:
		return BoltDB
	case path.Dir(file) != database:
	case name == "KEYREGISTRY":
		return BadgerDB
	case name == "IDENTITY":
		return RocksDB
	case strings.HasPrefix(name, "OPTIONS-"), strings.HasPrefix(name, "marker."):
		return PebbleDB
	case name == "CURRENT", strings.HasSuffix(name, ".ldb"):
		return GoLevelDB
	}
	return ""
}
