// Package filelock locks the files through which the containers of a pod coordinate. A lock ends when its file is
// closed or its process ends.
//
// Steps run only on Linux. The package also compiles for Windows, because the kubectl plugin imports it indirectly.
package filelock

// Mode is the kind of a lock.
type Mode int

// The modes.
const (
	Shared Mode = iota
	Exclusive
	// ExclusiveNonBlocking fails instead of waiting.
	ExclusiveNonBlocking
)
