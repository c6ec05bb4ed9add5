package resync

import (
	"encoding/json"
	"io/fs"
	"os"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/wrapper/join"
)

// These limit the file size and the directory depth of the search for keys and signing states.
const (
	maxSignerFileSize  = 16 << 10
	maxSignerFileDepth = 3
)

// signerEntries searches a data directory for keys and signing states (priv_validator_state.json). For each match, it
// returns the name of the top-level file or directory that holds the match. It recognizes such files by their content
// too, because config.toml may give them any name, and this process cannot always read config.toml.
func signerEntries(dataDir string) (names []string) {
	dir := os.DirFS(dataDir)
	_ = fs.WalkDir(dir, ".", func(name string, entry fs.DirEntry, err error) error {
		topEntry, _, _ := strings.Cut(name, "/")
		mayHoldKeys := !strings.HasSuffix(topEntry, ".db") && join.IsChainData(topEntry) && strings.Count(name, "/") < maxSignerFileDepth
		switch {
		case err != nil: // Volume.listChainData reports an unreadable data directory
		case entry.IsDir() && !mayHoldKeys:
			return fs.SkipDir
		case join.IsKeyFile(name) || isSignerFile(dir, name):
			names = append(names, topEntry)
		}
		return nil //nolint:nilerr // the walk continues with the readable entries
	})
	return names
}

func isSignerFile(dir fs.FS, name string) bool {
	if info, err := fs.Stat(dir, name); err != nil || !info.Mode().IsRegular() || info.Size() > maxSignerFileSize {
		return false
	}
	var fields map[string]json.RawMessage
	raw, err := fs.ReadFile(dir, name)
	if err != nil || json.Unmarshal(raw, &fields) != nil {
		return false
	}
	isKey := fields["priv_key"] != nil
	isSigningState := fields["height"] != nil && fields["round"] != nil && fields["step"] != nil
	return isKey || isSigningState
}
