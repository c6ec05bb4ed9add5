package resync

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/wrapper/join"
)

// Chain data is replaced by renaming files, which works only within one mount. This file finds separate mounts in a
// node's home directory before anything is moved or deleted.

// isMount reports whether a directory in the node's home is on a different mount than its parent. Comparing device
// numbers would miss a subPath mount of the same volume. So isMount tries to rename a file that does not exist into the
// parent directory. Across mounts, that fails with EXDEV instead of "not found", because Linux compares the mounts
// first. The test writes nothing, and works on a full or read-only volume.
func (v *Volume) isMount(dir string) bool {
	const absent = ".rollcall-mount-test"
	return errors.Is(os.Rename(v.path(dir, absent), v.path(filepath.Dir(dir), absent)), syscall.EXDEV)
}

// checkExtraDirInstallable returns an error if the data directory is a separate mount, and the archive has chain data outside
// that directory.
func (v *Volume) checkExtraDirInstallable(extracted join.Extracted) error {
	dataIsSeparateMount := v.workDir != ""
	if !dataIsSeparateMount || extracted.ExtraDir == "" {
		return nil
	}
	return fault.New(fault.Config, "the snapshot has the directory %q beside data, but %s is a mount of its own",
		fault.Truncate(extracted.ExtraDir, 100), v.path("data")).
		WithAdvice("use an archive of only the data directory, or keep all of %s on one volume", v.home)
}

// requireSameMount returns an error if dir is on a different mount than its parent.
func (v *Volume) requireSameMount(dir string) error {
	if !v.isMount(dir) {
		return nil
	}
	return fault.New(fault.Config, "the chain data cannot be replaced, because %s and %s are on different mounts",
		v.path(filepath.Dir(dir)), v.path(dir)).
		WithAdvice("stop the node, move that directory's content into the volume of the node's home, and remove the separate mount")
}

// checkMounts returns an error for a replacement of the chain data that would rename files between mounts, or remove a
// mount point.
func (v *Volume) checkMounts(r replacement) error {
	// If the staging and backup directories are in the node's home, then installing an archive or making a backup
	// renames files between the home and the data directory.
	if v.workDir == "" && (r.HasArchive || r.BackupName != "") {
		if err := v.requireSameMount("data"); err != nil {
			return err
		}
	}
	paths, err := v.listChainData(v.home)
	if err != nil {
		return err
	}
	for _, path := range append(paths, r.ExtraDirs...) {
		if info, err := os.Lstat(v.path(path)); err != nil || !info.IsDir() { // a symbolic link can be moved
			continue
		}
		if err := v.requireSameMount(path); err != nil {
			return err
		}
	}
	return nil
}

// listExtraDirs lists the chain's directories beside the data directory, such as wasm.
func (v *Volume) listExtraDirs() (names []string, err error) {
	entries, err := os.ReadDir(v.home)
	for _, entry := range entries {
		if entry.IsDir() && join.IsExtraChainDir(entry.Name()) {
			names = append(names, entry.Name())
		}
	}
	return names, err
}
