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

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/wrapper/join"
)

// This file lists, moves and deletes the chain data in a node's home directory. It never touches the node's keys or its
// signing state (priv_validator_state.json), even if they are inside the data directory.

const defaultSigningStatePath = "data/priv_validator_state.json"

// signerPaths holds the paths that config.toml specifies for the node's keys and signing state.
type signerPaths struct {
	SigningState string `toml:"priv_validator_state_file"`
	ConsensusKey string `toml:"priv_validator_key_file"`
	NodeKey      string `toml:"node_key_file"`
}

// readSignerPaths reads the paths from config.toml, and makes them relative to home. It returns an empty string for a
// path outside of home.
func readSignerPaths(home string) (configured signerPaths) {
	// Without a readable file the defaults apply. A damaged file is ignored too: Rollcall's wrapper of the chain
	// binary, rollcall-node, writes a new config.toml at each start.
	if raw, err := os.ReadFile(filepath.Join(home, "config", "config.toml")); err == nil {
		_ = toml.Unmarshal(raw, &configured)
	}
	configured.SigningState = cmp.Or(configured.SigningState, defaultSigningStatePath)
	for _, path := range []*string{&configured.SigningState, &configured.ConsensusKey, &configured.NodeKey} {
		if filepath.IsAbs(*path) {
			*path, _ = filepath.Rel(home, *path)
		}
		*path = filepath.Clean(*path)
		if !filepath.IsLocal(*path) || *path == "." {
			*path = ""
		}
	}
	return configured
}

// protectedEntries returns the entries of the data directory that hold keys or a signing state. They must stay in place when
// the chain data is replaced.
func (v *Volume) protectedEntries() (names []string, err error) {
	configured := readSignerPaths(v.home)
	for _, path := range []string{configured.SigningState, configured.ConsensusKey, configured.NodeKey} {
		inData, found := strings.CutPrefix(filepath.ToSlash(path), "data/")
		if !found {
			continue
		}
		name, _, _ := strings.Cut(inData, "/")
		if strings.HasSuffix(name, ".db") {
			return nil, fault.New(fault.Refused, "config.toml places %s inside a database", path).
				WithAdvice("move the file before you replace the data")
		}
		names = append(names, name)
	}
	return append(names, signerEntries(v.path("data"))...), nil
}

// listChainData lists the files and directories in root/data that hold chain data. The paths are relative to root, for
// example data/state.db.
func (v *Volume) listChainData(root string) (paths []string, err error) {
	protected, err := v.protectedEntries()
	if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(filepath.Join(root, "data"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list the chain data: %w", err)
	}
	for _, entry := range entries {
		if join.IsChainData(entry.Name()) && !slices.Contains(protected, entry.Name()) {
			paths = append(paths, filepath.Join("data", entry.Name()))
		}
	}
	return paths, nil
}

// listStagedExtraDirs lists the directories that the archive, which is extracted in stagingDir, has next to its data
// directory. An example is wasm.
func (v *Volume) listStagedExtraDirs() (names []string, err error) {
	entries, err := os.ReadDir(v.path(stagingDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list the extracted snapshot: %w", err)
	}
	for _, entry := range entries {
		if entry.Name() != "data" {
			names = append(names, entry.Name())
		}
	}
	return names, nil
}

// dropUnknownExtraDirs looks at the directories that the extracted archive has next to its data directory. It deletes
// those that must not be installed from stagingDir, and returns their names. There are two cases. First, a directory is
// not known to hold chain data, and would overwrite a directory in the node's home that might belong to the user.
// Second, the node's data directory is a separate mount: stagingDir is then inside that mount, and no directory can be
// moved out of it.
func (v *Volume) dropUnknownExtraDirs() (skipped []string, err error) {
	names, err := v.listStagedExtraDirs()
	for _, name := range names {
		_, statErr := os.Lstat(v.path(name))
		mayBelongToUser := statErr == nil && !join.IsExtraChainDir(name)
		dataIsSeparateMount := v.workDir != ""
		if dataIsSeparateMount || mayBelongToUser {
			skipped = append(skipped, name)
			err = errors.Join(err, os.RemoveAll(v.path(stagingDir, name)))
		}
	}
	return skipped, err
}

// removePreviousData deletes the current chain data, or moves it to oldDataDir if r.BackupName is set. If it deletes
// the data for a user's request, it also deletes the backups that earlier resyncs have left in oldDataDir.
func (v *Volume) removePreviousData(r replacement) (err error) {
	var extraPaths []string
	if r.HasArchive {
		if extraPaths, err = v.listStagedExtraDirs(); err != nil {
			return err
		}
	}
	if r.BackupName == "" && r.ID != "" {
		extraPaths = append(extraPaths, oldDataDir, chunksDir)
	}
	return v.removeData(r.BackupName, extraPaths...)
}

// removeData moves the chain data and the extra paths to oldDataDir/backupName. If backupName is empty, it deletes
// them.
func (v *Volume) removeData(backupName string, extra ...string) error {
	paths, err := v.listChainData(v.home)
	if err != nil {
		return err
	}
	for _, path := range append(paths, extra...) {
		if backupName == "" {
			err = os.RemoveAll(v.path(path))
		} else {
			err = move(v.path(path), v.path(oldDataDir, backupName, path))
		}
		if err != nil {
			return fmt.Errorf("remove the previous chain data: %w", err)
		}
	}
	return nil
}

// installStagedData moves the extracted archive into place.
func (v *Volume) installStagedData() error {
	paths, err := v.listChainData(v.path(stagingDir))
	if err != nil {
		return err
	}
	// The archive may contain the keys or the signing state of the node that it was made from.
	signerFiles := signerEntries(v.path(stagingDir, "data"))
	paths = slices.DeleteFunc(paths, func(path string) bool { return slices.Contains(signerFiles, filepath.Base(path)) })
	extraPaths, err := v.listStagedExtraDirs()
	if err != nil {
		return err
	}
	for _, path := range append(paths, extraPaths...) {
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

// reclaimableBytes returns how many bytes a deletion of the chain data and of its backups in oldDataDir would free.
func (v *Volume) reclaimableBytes() (int64, error) {
	paths, err := v.listChainData(v.home)
	return v.diskUsage(append(paths, oldDataDir, chunksDir)...), err
}

// diskUsage returns the bytes that paths in the node's home occupy.
func (v *Volume) diskUsage(paths ...string) (size int64) {
	for _, path := range paths {
		_ = filepath.WalkDir(v.path(path), func(_ string, entry fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			info, err := entry.Info()
			if err == nil {
				size += sizeOnDisk(info)
			}
			return err
		}) // unreadable files are not counted
	}
	return size
}
