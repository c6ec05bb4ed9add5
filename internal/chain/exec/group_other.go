//go:build !unix

package exec

import osexec "os/exec"

// killAsGroup does nothing on a system without process groups. A cancellation then ends only the command itself.
func killAsGroup(*osexec.Cmd) {}
