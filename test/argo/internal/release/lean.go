package release

import (
	"embed"
	"fmt"
	"io/fs"
	"strings"
)

// leanLine names the demo's build. It has the module versions of Rollcall, whose
// packages are compiled already, and lacks what no workflow here uses: artifact stores, the
// look-up of commands in a registry, and the server.
const leanLine = "lean"

// leanFiles go over the module's own. The underscore keeps the Go tool from compiling them here.
//
//go:embed _lean
var leanFiles embed.FS

// lean returns the release with the demo's way to build it.
func (r Release) lean() Release {
	r.Line = leanLine
	return r
}

// Name is the version, which for the demo's build says so.
func (r Release) Name() string {
	if r.Line == leanLine {
		return r.Version + "-" + leanLine
	}
	return r.Version
}

// replacements are the contents of files that this build has otherwise than the module, by
// their paths.
func (r Release) replacements() (map[string][]byte, error) {
	all := map[string][]byte{}
	if r.Line != leanLine {
		return all, nil
	}
	err := fs.WalkDir(leanFiles, ".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			all[strings.TrimPrefix(path, "_lean/")], err = leanFiles.ReadFile(path)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read the files of the lean build: %w", err)
	}
	return all, nil
}
