// Package filelock locks the files through which the containers of a pod coordinate. A lock ends when its file is
// closed or its process ends.
//
// Steps run only on Linux. The package also compiles for Windows, because the kubectl plugin imports it indirectly.
package filelock

// Mode is the kind of a lock.
type Mode int

// The modes.
const (
	// Shared can be held by several processes. It waits for an exclusive lock to end.
	Shared Mode = iota
	// Exclusive waits until no other lock is held.
	Exclusive
	// ExclusiveNonBlocking is like Exclusive, but fails instead of waiting.
	ExclusiveNonBlocking
)
