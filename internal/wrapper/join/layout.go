package join

import (
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// Publishers of snapshot archives use three layouts: an archive holds the data directory, only the files inside that directory, or a
// node's whole home directory. This file finds the data directory in an archive, and separates chain data from files that belong to one
// node, such as keys.

// dataDirEntries are typical entries of a data directory. They show where that directory is in an archive.
var dataDirEntries = []string{"application.db", "blockstore.db", "state.db", "tx_index.db", "evidence.db", "cs.wal"}

// requiredDatabases are the databases without which a node cannot start from an archive.
var requiredDatabases = []string{AppDB, StateDB, "data/blockstore.db"}

// WorkDir is the subdirectory of the data directory that holds the temporary files for replacing the chain data. It is
// used only if the data directory is a separate mount.
const WorkDir = "rollcall-resync"

// IsChainData reports whether an entry of a node's data directory belongs to the chain. The other entries belong to the
// node: its signing state (priv_validator_state.json), its keys, and the JSON files that Rollcall writes.
func IsChainData(name string) bool {
	belongsToNode := strings.Contains(name, ".json") ||
		strings.HasPrefix(name, "priv_validator") ||
		strings.HasPrefix(name, "keyring") ||
		name == "lost+found" ||
		name == WorkDir
	return !belongsToNode || name == "upgrade-info.json"
}

// IsExtraChainDir reports whether a directory next to the data directory is known to hold chain
// data: the code of CosmWasm and of IBC light clients, or BandChain's oracle scripts.
func IsExtraChainDir(name string) bool {
	return strings.Contains(name, "wasm") && !strings.HasPrefix(name, ".") || name == "files"
}

// IsKeyFile reports whether a path is that of a node's key or signing state, in any directory.
func IsKeyFile(name string) bool {
	base := path.Base(name)
	return strings.HasPrefix(base, "priv_validator") || base == "node_key.json"
}

// isExcludedDir reports whether a directory in a node's home holds binaries, keys, or copies of earlier data.
func isExcludedDir(name string) bool {
	return slices.Contains([]string{"cosmovisor", "old-data", "snapshot.part", "statesync", "lost+found"}, name) ||
		strings.HasPrefix(name, "data-backup") || strings.HasPrefix(name, "keyring")
}

// cleanPath normalizes a path in an archive. Like tar, it makes an absolute path relative.
func cleanPath(name string) string { return strings.TrimPrefix(path.Clean(name), "/") }

// mayBeChainData reports whether a cleaned path in an archive can be chain data, whatever the archive's layout.
func mayBeChainData(name string) bool {
	return filepath.IsLocal(name) && !IsKeyFile(name) && !slices.ContainsFunc(strings.Split(path.Dir(name), "/"), isExcludedDir)
}

// layout describes where the node's data directory is in an archive.
type layout struct {
	// dataPrefix is the path of the data directory in the archive, with a trailing slash, such as ".gaia/data/". It is
	// empty if the archive has the directory's content at its top level.
	dataPrefix string
}

// layoutOf derives the layout from a cleaned path in an archive. It returns nil unless the path includes one of
// dataDirEntries.
func layoutOf(name string) *layout {
	parts := strings.Split(name, "/")
	i := slices.IndexFunc(parts, func(part string) bool { return slices.Contains(dataDirEntries, part) })
	if i < 0 || !mayBeChainData(name) {
		return nil
	}
	return &layout{dataPrefix: strings.Join(append(parts[:i:i], ""), "/")}
}

// String returns the path of the data directory in the archive.
func (l layout) String() string { return path.Clean(l.dataPrefix) }

// outranks reports whether the databases of other look like a copy of those of l: they are below l's home or data directory,
// as in backup/data, or their directory has another name, such as data.bak. If both layouts outrank each other, or neither
// does, the archive is ambiguous.
func (l layout) outranks(other layout) bool {
	home, isNamedData := strings.CutSuffix("/"+l.dataPrefix, "/data/")
	if !isNamedData {
		return strings.HasPrefix(other.dataPrefix, l.dataPrefix)
	}
	return !strings.HasSuffix("/"+other.dataPrefix, "/data/") || strings.HasPrefix("/"+other.dataPrefix, home+"/")
}

// targetPath returns the destination of a cleaned path in an archive, relative to the node's home. It returns an empty
// string for a file that must not be extracted, such as another node's keys or signing state.
func (l layout) targetPath(name string) string {
	if !mayBeChainData(name) {
		return ""
	}
	if inData, found := strings.CutPrefix(name, l.dataPrefix); found {
		if topEntry, _, _ := strings.Cut(inData, "/"); !IsChainData(topEntry) {
			return ""
		}
		return "data/" + inData
	}
	// Only an archive of a node's home has directories beside the data directory.
	home, isHomeArchive := strings.CutSuffix("/"+l.dataPrefix, "/data/")
	inHome, found := strings.CutPrefix("/"+name, home+"/")
	topEntry, _, isDir := strings.Cut(inHome, "/")
	if !isHomeArchive || !found || !isDir {
		return ""
	}
	excluded := topEntry == "config" || strings.HasPrefix(topEntry, ".") || strings.HasSuffix(topEntry, ".db")
	isCopy := strings.HasPrefix(topEntry, "data") || layoutOf(name) != nil
	if excluded || isCopy || !IsChainData(topEntry) {
		return ""
	}
	return inHome
}

// topLevelEntry shortens a path to its first element below the data directory, or below that directory's parent.
// This keeps the list of skipped files short.
func (l layout) topLevelEntry(name string) string {
	for _, prefix := range []string{l.dataPrefix, strings.TrimSuffix(l.dataPrefix, "data/"), ""} {
		if rest, found := strings.CutPrefix(name, prefix); found {
			topEntry, _, _ := strings.Cut(rest, "/")
			return prefix + topEntry
		}
	}
	return name
}
