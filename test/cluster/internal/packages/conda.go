package packages

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"syscall"
	"time"
)

// ErrNoMicromamba is returned when packages from conda-forge are needed and cannot be installed.
var ErrNoMicromamba = errors.New("micromamba is not on the PATH")

// Conda installs packages from conda-forge into a new directory. Channels in the user's
// configuration are ignored; its mirrors and proxies apply.
func Conda(ctx context.Context, dir string, specs []string) error {
	micromamba, err := exec.LookPath("micromamba")
	if err != nil {
		return ErrNoMicromamba
	}
	ctx, cancel := context.WithTimeout(ctx, installLimit)
	defer cancel()
	args := []string{"create", "--quiet", "--yes", "--prefix", dir, "--override-channels", "--channel", "conda-forge"}
	cmd := exec.CommandContext(ctx, micromamba, append(args, specs...)...)
	// micromamba extracts archives in child processes.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = 10 * time.Second
	out, err := cmd.CombinedOutput()
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("micromamba create: %w", ctx.Err())
	default:
		return fmt.Errorf("micromamba create: %w\n%s", err, tail(string(out)))
	}
}
