package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

const pollInterval = 50 * time.Millisecond

// supervisor runs the command $1 in a process group, and ends that group when the command exits or
// standard input closes. The kernel closes the pipe even if the runner is killed. After SIGTERM, a
// script has two minutes to remove its cluster. A zombie counts as ended.
//
// The supervisor holds the case's lock (descriptor 3) until the group has ended.
const supervisor = `
end_group() {
	trap '' TERM
	kill -KILL "$reader"
	kill -TERM -- "-$group" || return
	deadline=$((SECONDS + 120))
	while ps -A -o pgid= -o state= | grep -qE "^ *$group +[^Z ]"; do
		[ "$SECONDS" -lt "$deadline" ] || kill -KILL -- "-$group"
		sleep 0.1
	done
}
set -m
bash -euo pipefail -c "$1" </dev/null 3>&- &
group=$!
set +m
exec 2>/dev/null
trap end_group EXIT
trap 'exit 143' TERM
{ read -r _; kill -TERM $$; } <&0 3>&- &
reader=$!
wait "$group"`

// process is a shell command under a supervisor.
type process struct {
	command string
	env     []string // in addition to the runner's
	idle    bool     // yield the processor to every other process
	lock    *os.File
}

// run passes each line of output to onLine, and returns when the command and its children have ended.
func (p process) run(ctx context.Context, onLine func(string)) error {
	// With a pipe in place of this file, the runner's death would break the command's cleanup.
	output, err := os.CreateTemp("", "rollcall-test-")
	if err != nil {
		return err
	}
	defer func() { _ = output.Close() }()
	reader, err := os.Open(output.Name())
	if err != nil {
		return err
	}
	defer func() { _ = reader.Close() }()
	if err := os.Remove(output.Name()); err != nil {
		return err
	}

	args := []string{"bash", "-c", supervisor, "supervisor", p.command}
	if _, err := exec.LookPath("chrt"); p.idle && err == nil {
		args = append([]string{"chrt", "--idle", "0"}, args...)
	}
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env = append(os.Environ(), p.env...)
	cmd.Stdout, cmd.Stderr = output, output
	cmd.ExtraFiles = []*os.File{p.lock}
	// A group of its own survives a signal to the runner's group. A session of its own would also get
	// an equal share of the processors (autogroup), even at idle priority.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	lifeline, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	cmd.Cancel = lifeline.Close
	if err := cmd.Start(); err != nil {
		return err
	}
	exited := make(chan struct{})
	var exitErr error
	go func() {
		exitErr = cmd.Wait()
		close(exited)
	}()
	readErr := eachLine(follower{reader, exited}, onLine)
	<-exited
	return errors.Join(exitErr, readErr)
}

// follower reads a growing file until its writer has exited.
type follower struct {
	file   *os.File
	exited <-chan struct{}
}

func (f follower) Read(buffer []byte) (int, error) {
	for {
		n, err := f.file.Read(buffer)
		if !errors.Is(err, io.EOF) {
			return n, err
		}
		select {
		case <-f.exited:
			return f.file.Read(buffer)
		case <-time.After(pollInterval):
		}
	}
}

func eachLine(from io.Reader, onLine func(string)) error {
	lines := bufio.NewReader(from)
	for {
		line, err := lines.ReadString('\n')
		if line != "" {
			onLine(line)
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// lockCase waits until no other run of this checkout, or its cleanup, uses the case. Closing the file unlocks it.
func lockCase(ctx context.Context, name string, out io.Writer) (*os.File, error) {
	dir := filepath.Join(resultsDir, "locks")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	file, err := os.Create(filepath.Join(dir, name))
	if err != nil {
		return nil, err
	}
	for attempt := 0; ; attempt++ {
		err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if err == nil {
			return file, nil
		}
		if !errors.Is(err, syscall.EWOULDBLOCK) || ctx.Err() != nil {
			return nil, errors.Join(fmt.Errorf("lock %s: %w", file.Name(), err), file.Close())
		}
		if attempt == 0 {
			fmt.Fprintf(out, "waiting for another run of %s to end\n", name)
		}
		time.Sleep(pollInterval)
	}
}
