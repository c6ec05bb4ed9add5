//go:build !unix

package exec

import osexec "os/exec"

// killAsGroup keeps the default on a system without process groups, which ends only the command itself.
func killAsGroup(*osexec.Cmd) {}
