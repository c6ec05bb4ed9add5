package join

import (
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// anchors are the entries of a data directory that show where that directory is in an archive.
var anchors = []string{"application.db", "blockstore.db", "state.db", "tx_index.db", "evidence.db", "cs.wal"}

// WorkDir is the entry of a data directory in which a resync keeps its files, if that directory is a mount.
const WorkDir = "rollcall-resync"

// IsChainData reports whether an entry of a node's data directory belongs to the chain. The other
// entries belong to the node: its signing state, its keys, and the records of rollcall-node.
func IsChainData(name string) bool {
	own := strings.Contains(name, ".json") || strings.HasPrefix(name, "priv_validator") || strings.HasPrefix(name, "keyring") || name == "lost+found" || name == WorkDir
	return !own || name == "upgrade-info.json"
}

// IsChainDirectory reports whether a directory beside the data directory is known to hold chain
// data: the code of CosmWasm and of IBC light clients, or BandChain's oracle scripts.
func IsChainDirectory(name string) bool {
	return strings.Contains(name, "wasm") && !strings.HasPrefix(name, ".") || name == "files"
}

// IsKeyFile reports whether a path is that of a node's key or signing state, in any directory.
func IsKeyFile(name string) bool {
	base := path.Base(name)
	return strings.HasPrefix(base, "priv_validator") || base == "node_key.json"
}

// isAside reports whether a directory in a node's home holds binaries, keys, or copies of earlier data.
func isAside(name string) bool {
	return slices.Contains([]string{"cosmovisor", "old-data", "snapshot.part", "statesync", "lost+found"}, name) ||
		strings.HasPrefix(name, "data-backup") || strings.HasPrefix(name, "keyring")
}

// eligible reports whether a clean path of an archive can be chain data in any layout.
func eligible(name string) bool {
	return filepath.IsLocal(name) && !IsKeyFile(name) && !slices.ContainsFunc(strings.Split(path.Dir(name), "/"), isAside)
}

// layout is where an archive has the node's data directory.
type layout struct {
	// data is the prefix of that directory's entries: empty, or a path that ends with a slash.
	data string
}

// layoutOf returns the layout that a clean path of an archive shows; nil if it shows none.
func layoutOf(name string) *layout {
	parts := strings.Split(name, "/")
	i := slices.IndexFunc(parts, func(part string) bool { return slices.Contains(anchors, part) })
	if i < 0 || !eligible(name) {
		return nil
	}
	return &layout{data: strings.Join(append(parts[:i:i], ""), "/")}
}

// place returns where a clean path of an archive belongs below a node's home; empty if it must not
// get onto the volume, as another node's keys and signing state must not.
func (l layout) place(name string) string {
	if !eligible(name) {
		return ""
	}
	if inData, found := strings.CutPrefix(name, l.data); found {
		if top, _, _ := strings.Cut(inData, "/"); !IsChainData(top) {
			return ""
		}
		return "data/" + inData
	}
	// Only an archive of a node's home has directories beside the data directory.
	home, ofHome := strings.CutSuffix("/"+l.data, "/data/")
	inHome, found := strings.CutPrefix("/"+name, home+"/")
	top, _, isDir := strings.Cut(inHome, "/")
	if !ofHome || !found || !isDir || top == "config" || strings.HasPrefix(top, ".") || strings.HasSuffix(top, ".db") || !IsChainData(top) {
		return ""
	}
	return inHome
}

// brief shortens a skipped path to the entry of the data directory, or of its parent, that holds it.
func (l layout) brief(name string) string {
	for _, prefix := range []string{l.data, strings.TrimSuffix(l.data, "data/"), ""} {
		if rest, found := strings.CutPrefix(name, prefix); found {
			top, _, _ := strings.Cut(rest, "/")
			return prefix + top
		}
	}
	return name
}
