//go:build unix

package exec

import (
	osexec "os/exec"
	"syscall"
)

// killAsGroup makes the cancellation of a command's context also kill the processes that the command has started.
func killAsGroup(cmd *osexec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
}
