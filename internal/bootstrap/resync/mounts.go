package resync

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/join"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// isMount reports whether a directory in the node's home is on a different mount than its parent. Comparing device
// numbers would miss a subPath of the same volume, so it renames a file that does not exist. Linux returns EXDEV
// before it searches for the file. The test writes nothing, and works on a full or read-only volume.
func (v *Volume) isMount(dir string) bool {
	const absent = ".rollcall-mount-test"
	return errors.Is(os.Rename(v.path(dir, absent), v.path(filepath.Dir(dir), absent)), syscall.EXDEV)
}

// refuseBeside returns an error if the data directory is a separate mount, and the archive has chain data outside
// that directory.
func (v *Volume) refuseBeside(x join.Extracted) error {
	if v.workDir == "" || x.Beside == "" {
		return nil
	}
	return fault.New(fault.Config, "the snapshot has the directory %q beside data, but %s is a mount of its own",
		fault.Clip(x.Beside, 100), v.path("data")).
		Hint("use an archive of only the data directory, or keep all of %s on one volume", v.home)
}

func (v *Volume) refuseMount(dir string) error {
	if !v.isMount(dir) {
		return nil
	}
	return fault.New(fault.Config, "the chain data cannot be replaced, because %s and %s are on different mounts",
		v.path(filepath.Dir(dir)), v.path(dir)).
		Hint("stop the node, move that directory's content into the volume of the node's home, and remove the separate mount")
}

// checkMounts refuses a replacement that would rename files between mounts, or remove a mount point.
func (v *Volume) checkMounts(r replacement) error {
	if v.workDir == "" && (r.Staged || r.KeepAs != "") { // a deletion alone stays within the data directory
		if err := v.refuseMount("data"); err != nil {
			return err
		}
	}
	paths, err := v.chainData(v.home)
	if err != nil {
		return err
	}
	for _, path := range append(paths, r.Beside...) {
		if info, err := os.Lstat(v.path(path)); err != nil || !info.IsDir() { // a symbolic link can be moved
			continue
		}
		if err := v.refuseMount(path); err != nil {
			return err
		}
	}
	return nil
}

// chainDirectories lists the chain's directories beside the data directory, such as wasm.
func (v *Volume) chainDirectories() (names []string, err error) {
	entries, err := os.ReadDir(v.home)
	for _, e := range entries {
		if e.IsDir() && join.IsChainDirectory(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names, err
}
