package resync

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/join"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// refuseMount refuses a directory in the node's home that is not on its parent's mount. Device numbers
// do not show a subPath of the same volume. Linux compares the mounts of a rename before it searches for the
// file, so this test writes nothing, and works on a full volume.
func (v *Volume) refuseMount(dir string) error {
	const absent = ".rollcall-mount-test"
	parent := filepath.Dir(dir)
	if !errors.Is(os.Rename(v.path(dir, absent), v.path(parent, absent)), syscall.EXDEV) {
		return nil
	}
	return fault.New(fault.Config, "the chain data cannot be replaced, because %s and %s are on different mounts", v.path(parent), v.path(dir)).
		Hint("stop the node, move that directory's content into the volume of the node's home, and remove the separate mount")
}

// checkMounts refuses a replacement that would rename files between mounts, or remove a mount point.
func (v *Volume) checkMounts(r replacement) error {
	if r.Staged || r.KeepAs != "" { // a deletion alone stays within the data directory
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
