//go:build unix

package inspector

import (
	"os"
	"syscall"
)

// otherOwner returns the user ID that owns a file; nil if that is this process's user, or is unknown.
func otherOwner(path string) *int64 {
	var stat syscall.Stat_t
	if syscall.Lstat(path, &stat) != nil || int(stat.Uid) == os.Geteuid() {
		return nil
	}
	return new(int64(stat.Uid))
}
