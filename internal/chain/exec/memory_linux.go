package exec

import (
	"fmt"
	"syscall"
)

// tmpfsMagic is the file system type of tmpfs in statfs(2).
const tmpfsMagic = 0x01021994

// requireTmpfs returns an error unless a directory is on tmpfs.
func requireTmpfs(dir string) error {
	var fs syscall.Statfs_t
	if err := syscall.Statfs(dir, &fs); err != nil {
		return fmt.Errorf("check the file system of %s: %w", dir, err)
	}
	if fs.Type != tmpfsMagic {
		return fmt.Errorf("%s is not in memory", dir)
	}
	return nil
}
