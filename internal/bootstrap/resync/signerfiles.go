package resync

import (
	"encoding/json"
	"io/fs"
	"os"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/join"
)

// Bounds of the search for a signer's files.
const (
	signerFileSize  = 16 << 10
	signerFileDepth = 3
)

// signerEntries returns the entries of a data directory that are or contain a signing state or a key, whatever
// their names. A Job may not see the settings that name these files.
func signerEntries(data string) (names []string) {
	dir := os.DirFS(data)
	_ = fs.WalkDir(dir, ".", func(name string, e fs.DirEntry, err error) error {
		top, _, _ := strings.Cut(name, "/")
		switch {
		case err != nil: // chainData reports an unreadable data directory
		case e.IsDir() && (strings.HasSuffix(top, ".db") || !join.IsChainData(top) || strings.Count(name, "/") >= signerFileDepth):
			return fs.SkipDir
		case join.IsKeyFile(name) || isSignerFile(dir, name):
			names = append(names, top)
		}
		return nil //nolint:nilerr // the walk continues with the readable entries
	})
	return names
}

func isSignerFile(dir fs.FS, name string) bool {
	if info, err := fs.Stat(dir, name); err != nil || !info.Mode().IsRegular() || info.Size() > signerFileSize {
		return false
	}
	var fields map[string]json.RawMessage
	raw, err := fs.ReadFile(dir, name)
	if err != nil || json.Unmarshal(raw, &fields) != nil {
		return false
	}
	return fields["priv_key"] != nil || fields["height"] != nil && fields["round"] != nil && fields["step"] != nil
}
