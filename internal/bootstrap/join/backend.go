package join

import (
	"path"
	"slices"
	"strings"
)

// Backend is a database backend, as db_backend in config.toml names it; empty if it is unknown.
type Backend string

// The backends that can be recognized by their files.
const (
	GoLevelDB Backend = "goleveldb"
	PebbleDB  Backend = "pebbledb"
	RocksDB   Backend = "rocksdb"
	BadgerDB  Backend = "badgerdb"
	BoltDB    Backend = "boltdb"
)

// bySpecificity orders the backends for detection. A database may also contain files that are typical of earlier
// backends in this list, so the latest match wins.
var bySpecificity = []Backend{"", GoLevelDB, PebbleDB, RocksDB, BadgerDB, BoltDB}

// Backends holds the backend of CometBFT's databases and the backend of the application's database.
type Backends struct{ Comet, App Backend }

// Note updates b with the backend that a file's name indicates. The path is relative to a node's home.
func (b *Backends) Note(file string) {
	for database, known := range map[string]*Backend{StateDB: &b.Comet, AppDB: &b.App} {
		shown := backendOf(database, file)
		if slices.Index(bySpecificity, shown) > slices.Index(bySpecificity, *known) {
			*known = shown
		}
	}
}

func backendOf(database, file string) Backend {
	switch name := path.Base(file); {
	case file == database:
		return BoltDB
	case path.Dir(file) != database: // not a file of this database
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
