//go:build unix

package filelock

import (
	"os"
	"syscall"
)

var flockFlags = [...]int{Shared: syscall.LOCK_SH, Exclusive: syscall.LOCK_EX, ExclusiveNonBlocking: syscall.LOCK_EX | syscall.LOCK_NB}

// Lock locks an open file.
func Lock(f *os.File, mode Mode) error { return syscall.Flock(int(f.Fd()), flockFlags[mode]) }
