package join

import (
	"path"
	"slices"
	"strings"
)

// This file detects the database backend of chain data from the names of its files, so that an archive that the node
// could not open is rejected.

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

// backendsByPrecedence orders the backends for detection. A database may also contain files that are typical of a
// backend earlier in this list: a PebbleDB has a file named CURRENT, as a goleveldb does. So the match that is latest
// in the list wins.
var backendsByPrecedence = []Backend{"", GoLevelDB, PebbleDB, RocksDB, BadgerDB, BoltDB}

// Backends holds the backend of CometBFT's databases and the backend of the application's database.
type Backends struct{ Comet, App Backend }

// DetectFromFile updates b if a file's name indicates a backend. file is relative to a node's home directory.
func (b *Backends) DetectFromFile(file string) {
	for database, detected := range map[string]*Backend{StateDB: &b.Comet, AppDB: &b.App} {
		indicated := backendOf(database, file)
		if slices.Index(backendsByPrecedence, indicated) > slices.Index(backendsByPrecedence, *detected) {
			*detected = indicated
		}
	}
}

// backendOf returns the backend that a file's name indicates for a database, or an empty string.
func backendOf(database, file string) Backend {
	switch name := path.Base(file); {
	case file == database: // a BoltDB is a single file, not a directory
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
