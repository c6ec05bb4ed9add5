//go:build !linux

package resync

import (
	"errors"
	"io/fs"
)

// Chain data is replaced only in Linux pods. These stubs let the kubectl plugin compile for other systems.

var errNotLinux = errors.New("replacing chain data requires Linux")

func freeSpace(string) (int64, error) { return 0, errNotLinux }

func sizeOnDisk(info fs.FileInfo) int64 { return info.Size() }

func ownerUID(fs.FileInfo) int { return -1 }

func syncFileSystem(string) error { return errNotLinux }
