package resync

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/wrapper/join"
)

// fileVersion is a file's size and modification time. Export compares two of them to detect that a file has changed.
type fileVersion struct{ size, modified int64 }

// Export writes a tar archive of the chain data in home. The node can keep running, but must not execute blocks
// meanwhile, as on a halted chain. The archive has no key and no signing state. If a database changes during the
// export, the end-of-archive marker is omitted, so that the reader rejects the archive.
func Export(w io.Writer, home string) error {
	before, err := listFilesToExport(home)
	if err != nil {
		return err
	}
	archive := tar.NewWriter(w)
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if err := exportFile(archive, home, name); err != nil {
			return fmt.Errorf("export %s: %w", name, err)
		}
	}
	after, err := listFilesToExport(home)
	if err != nil {
		return err
	}
	// Two kinds of file may change without harm. CometBFT writes its consensus WAL in every round, and repairs a
	// partial last entry when it reads the WAL. A file named LOG is a database's diagnostic output, not a part of its
	// content.
	mayChange := func(name string, _ fileVersion) bool {
		return strings.HasPrefix(name, "data/cs.wal/") || filepath.Base(name) == "LOG"
	}
	maps.DeleteFunc(before, mayChange)
	maps.DeleteFunc(after, mayChange)
	if !maps.Equal(before, after) {
		return errors.New("the chain data has changed during the export")
	}
	return archive.Close()
}

// listFilesToExport returns the size and modification time of each file to export, by its path relative to home.
func listFilesToExport(home string) (map[string]fileVersion, error) {
	v := &Volume{home: home}
	roots, err := v.listChainData(home)
	if err != nil {
		return nil, err
	}
	extraDirs, err := v.listExtraDirs()
	roots = append(roots, extraDirs...)
	files := map[string]fileVersion{}
	for _, root := range roots {
		err = errors.Join(err, fs.WalkDir(os.DirFS(home), root, func(name string, entry fs.DirEntry, err error) error {
			if err != nil || !entry.Type().IsRegular() {
				return err
			}
			// A file directly in the data directory may belong to the user, so only known files are exported.
			unknown := name == root && !strings.HasSuffix(name, ".db") && name != upgradeInfoFile
			if unknown || join.IsKeyFile(name) {
				return nil
			}
			info, err := entry.Info()
			if err == nil {
				files[name] = fileVersion{info.Size(), info.ModTime().UnixNano()}
			}
			return err
		}))
	}
	return files, err
}

func exportFile(archive *tar.Writer, home, name string) error {
	f, err := os.Open(filepath.Join(home, name))
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err == nil {
		err = archive.WriteHeader(&tar.Header{Name: name, Size: info.Size(), Mode: 0o600})
	}
	if err == nil {
		_, err = io.CopyN(archive, f, info.Size())
	}
	return err
}
