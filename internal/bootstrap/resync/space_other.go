//go:build !linux

package resync

import (
	"errors"
	"io/fs"
)

// Chain data is replaced only in Linux pods. These stubs let the kubectl plugin compile for other systems.

var errNotLinux = errors.New("replacing chain data requires Linux")

func freeSpace(string) (int64, error) { return 0, errNotLinux }

func occupied(info fs.FileInfo) int64 { return info.Size() }

func owner(fs.FileInfo) int { return -1 }

func flush(string) error { return errNotLinux }
