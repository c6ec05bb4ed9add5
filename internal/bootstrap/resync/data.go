package resync

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/join"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

const defaultState = "data/priv_validator_state.json"

// nodeFiles holds the paths that config.toml specifies for the node's keys and signing state.
type nodeFiles struct {
	State   string `toml:"priv_validator_state_file"`
	Key     string `toml:"priv_validator_key_file"`
	NodeKey string `toml:"node_key_file"`
}

// readNodeFiles returns the paths relative to home. A path outside of home is empty.
func readNodeFiles(home string) (own nodeFiles) {
	// Without a readable file the defaults apply. rollcall-node writes a new one at each start.
	if raw, err := os.ReadFile(filepath.Join(home, "config", "config.toml")); err == nil {
		_ = toml.Unmarshal(raw, &own)
	}
	own.State = cmp.Or(own.State, defaultState)
	for _, path := range []*string{&own.State, &own.Key, &own.NodeKey} {
		if filepath.IsAbs(*path) {
			*path, _ = filepath.Rel(home, *path)
		}
		*path = filepath.Clean(*path)
		if !filepath.IsLocal(*path) || *path == "." {
			*path = ""
		}
	}
	return own
}

// protected returns the entries of the data directory that hold keys or a signing state. A resync must not touch
// them.
func (v *Volume) protected() (names []string, err error) {
	own := readNodeFiles(v.home)
	for _, path := range []string{own.State, own.Key, own.NodeKey} {
		inData, found := strings.CutPrefix(filepath.ToSlash(path), "data/")
		if !found {
			continue
		}
		name, _, _ := strings.Cut(inData, "/")
		if strings.HasSuffix(name, ".db") {
			return nil, fault.New(fault.Refused, "config.toml places %s inside a database", path).
				Hint("move the file before you replace the data")
		}
		names = append(names, name)
	}
	return append(names, signerEntries(v.path("data"))...), nil
}

// chainData lists the chain's entries in the data directory below root, relative to root.
func (v *Volume) chainData(root string) (paths []string, err error) {
	protected, err := v.protected()
	if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(filepath.Join(root, "data"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list the chain data: %w", err)
	}
	for _, e := range entries {
		if join.IsChainData(e.Name()) && !slices.Contains(protected, e.Name()) {
			paths = append(paths, filepath.Join("data", e.Name()))
		}
	}
	return paths, nil
}

// stagedBesideData lists the directories that the extracted archive has next to its data directory, such as wasm.
func (v *Volume) stagedBesideData() (names []string, err error) {
	entries, err := os.ReadDir(v.path(stagingDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list the extracted snapshot: %w", err)
	}
	for _, e := range entries {
		if e.Name() != "data" {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

// skipUnknown deletes those extracted directories next to the data directory that must not be installed. An unknown
// directory must not replace an existing one, which may belong to the user. If the data directory is a separate
// mount, no directory can be moved out of it.
func (v *Volume) skipUnknown() (skipped []string, err error) {
	names, err := v.stagedBesideData()
	for _, name := range names {
		_, statErr := os.Lstat(v.path(name))
		mayBelongToUser := statErr == nil && !join.IsChainDirectory(name)
		if v.workDir != "" || mayBelongToUser {
			skipped = append(skipped, name)
			err = errors.Join(err, os.RemoveAll(v.path(stagingDir, name)))
		}
	}
	return skipped, err
}

// removePrevious deletes the current chain data, or moves it to oldDataDir. Data that is already in oldDataDir is
// deleted only for a user's request.
func (v *Volume) removePrevious(r replacement) (err error) {
	var more []string
	if r.Staged {
		if more, err = v.stagedBesideData(); err != nil {
			return err
		}
	}
	if r.KeepAs == "" && r.ID != "" {
		more = append(more, oldDataDir, chunksDir)
	}
	return v.removeData(r.KeepAs, more...)
}

// removeData moves the chain data and the extra paths to oldDataDir/keepAs. If keepAs is empty, it deletes them.
func (v *Volume) removeData(keepAs string, extra ...string) error {
	paths, err := v.chainData(v.home)
	if err != nil {
		return err
	}
	for _, path := range append(paths, extra...) {
		if keepAs == "" {
			err = os.RemoveAll(v.path(path))
		} else {
			err = move(v.path(path), v.path(oldDataDir, keepAs, path))
		}
		if err != nil {
			return fmt.Errorf("remove the previous chain data: %w", err)
		}
	}
	return nil
}

// install moves the extracted archive into place.
func (v *Volume) install() error {
	paths, err := v.chainData(v.path(stagingDir))
	if err != nil {
		return err
	}
	foreign := signerEntries(v.path(stagingDir, "data"))
	paths = slices.DeleteFunc(paths, func(path string) bool { return slices.Contains(foreign, filepath.Base(path)) })
	more, err := v.stagedBesideData()
	if err != nil {
		return err
	}
	for _, path := range append(paths, more...) {
		if err := move(v.path(stagingDir, path), v.path(path)); err != nil {
			return fmt.Errorf("install the snapshot: %w", err)
		}
	}
	return os.RemoveAll(v.path(stagingDir))
}

// move renames a path if it exists, and replaces the destination.
func move(from, to string) error {
	if _, err := os.Lstat(from); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := errors.Join(os.RemoveAll(to), os.MkdirAll(filepath.Dir(to), 0o700)); err != nil {
		return err
	}
	return os.Rename(from, to)
}

// reclaimable returns the bytes that a request without KeepOld deletes.
func (v *Volume) reclaimable() (int64, error) {
	paths, err := v.chainData(v.home)
	return v.size(append(paths, oldDataDir, chunksDir)...), err
}

// size returns the bytes that paths in the node's home occupy.
func (v *Volume) size(paths ...string) (size int64) {
	for _, path := range paths {
		_ = filepath.WalkDir(v.path(path), func(_ string, e fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			info, err := e.Info()
			if err == nil {
				size += occupied(info)
			}
			return err
		}) // unreadable files are not counted
	}
	return size
}
