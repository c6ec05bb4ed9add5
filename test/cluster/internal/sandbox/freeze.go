package sandbox

import (
	"errors"
	"fmt"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// Freeze stops every other process of the sandbox, including those of pods. Unlike the freezer of
// control groups version 1, SIGSTOP leaves them killable, so a frozen sandbox needs no cleanup.
func Freeze() error { return signalOthers(unix.SIGSTOP) }

// Thaw continues the processes that Freeze has stopped.
func Thaw() error { return signalOthers(unix.SIGCONT) }

// signalOthers must be called by the first process of a pid namespace, after Mounts.
func signalOthers(signal unix.Signal) error {
	if self, err := os.Readlink("/proc/self"); err != nil || self != "1" || os.Getpid() != 1 {
		return errors.New("signal the processes of a sandbox: this is not its first process")
	}
	done := map[int]bool{1: true}
	// A process can fork before it stops, so one pass is not enough.
	for again := true; again; {
		again = false
		entries, err := os.ReadDir("/proc")
		if err != nil {
			return fmt.Errorf("list processes: %w", err)
		}
		for _, e := range entries {
			pid, err := strconv.Atoi(e.Name())
			if err != nil || done[pid] {
				continue
			}
			done[pid], again = true, signal == unix.SIGSTOP
			if err := unix.Kill(pid, signal); err != nil && !errors.Is(err, unix.ESRCH) {
				return fmt.Errorf("signal process %d: %w", pid, err)
			}
		}
	}
	return nil
}
