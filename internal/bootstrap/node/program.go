package node

import (
	"bytes"
	"context"
	"debug/elf"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/profile"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// findProgram finds the daemon in the image, and says why it can't run there.
func findProgram(name string) (string, error) {
	path, err := exec.LookPath(name)
	if err != nil {
		return "", missing(name)
	}
	if path, err = filepath.Abs(path); err != nil {
		return "", fmt.Errorf("find %s: %w", name, err)
	}
	return path, rightProcessor(path)
}

// missing says why a program can't be had, and what is there instead.
func missing(name string) error {
	other := ""
	for _, dir := range filepath.SplitList(os.Getenv("PATH")) {
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
			return fault.New(fault.Config, "%s is not executable by user %d", filepath.Join(dir, name), os.Getuid()).
				Hint("make the binary readable and executable for all users in the image: chmod 755")
		}
		files, err := os.ReadDir(dir)
		if err != nil {
			continue
		}
		for _, f := range files {
			if other == "" && profile.OfProgram(f.Name()) != "" {
				other = f.Name()
			}
		}
	}
	if other != "" {
		return fault.New(fault.Config, "%s is not in this image, but %s is", name, other).
			Hint("use another image, or --chain %s", profile.OfProgram(other))
	}
	return fault.New(fault.Config, "%s is not in this image (searched %s)", name, os.Getenv("PATH")).Hint("use an image that contains the binary")
}

// machines are processors by Go's names.
var machines = map[elf.Machine]string{
	elf.EM_X86_64: "amd64", elf.EM_AARCH64: "arm64", elf.EM_RISCV: "riscv64", elf.EM_386: "386", elf.EM_ARM: "arm", elf.EM_PPC64: "ppc64le", elf.EM_S390: "s390x",
}

// rightProcessor refuses a program for another one. What isn't a program of Linux may be a
// script, and is left to the kernel.
func rightProcessor(path string) error {
	f, err := elf.Open(path)
	if err != nil {
		return nil
	}
	defer func() { _ = f.Close() }()
	if is := machines[f.Machine]; is != "" && is != runtime.GOARCH {
		return fault.New(fault.Config, "%s is built for %s, but this host's architecture is %s", filepath.Base(path), is, runtime.GOARCH).
			Hint("use an image for %s", runtime.GOARCH)
	}
	return nil
}

// makeFiles has the daemon write its default files into an empty home.
func makeFiles(ctx context.Context, program string, args []string, name, chainID, home string) error {
	if err := os.RemoveAll(home); err != nil { // of a container that was restarted
		return fmt.Errorf("clear the directory for default files: %w", err)
	}
	args = append(slices.Clone(args), name, "--chain-id", chainID, "--home", home)
	cmd := exec.CommandContext(ctx, program, args...)
	var said bytes.Buffer
	cmd.Stdout, cmd.Stderr = &said, &said
	if err := cmd.Run(); err != nil {
		return fault.New(fault.Config, "%s %s: %w: %s", filepath.Base(program), strings.Join(args, " "), err, lastLines(said.String()))
	}
	return nil
}

// lastLines are the end of what a program said, which tells why it failed.
func lastLines(text string) string {
	const lines = 3
	all := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(all[max(0, len(all)-lines):], " / ")
}

// signals are those that are passed on. The kubelet sends SIGTERM; the others are for people,
// such as SIGQUIT, after which a Go program shows what it does.
var signals = []os.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGHUP, syscall.SIGUSR1, syscall.SIGUSR2}

// stopPatience is how long a daemon that rollcall-node stops may take to exit before it is killed.
const stopPatience = 10 * time.Second

// exit is how the daemon has ended.
type exit struct {
	program string
	code    int // as a shell reports it
	// signaled is true when a signal from outside the daemon has ended it.
	signaled bool
	cause    string
}

func (e exit) String() string {
	return strings.TrimSuffix(fmt.Sprintf("%s exited with code %d: %s", e.program, e.code, e.cause), ": ")
}

// supervise runs the daemon as the child of this process, passes signals and output on, and stops
// the daemon when ctx ends.
func supervise(ctx context.Context, program string, args []string, out *output, report keyReport) (exit, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	received := make(chan os.Signal, len(signals))
	signal.Notify(received, signals...)
	defer signal.Stop(received)
	e := exit{program: filepath.Base(program)}
	cmd := exec.CommandContext(ctx, program, args...)
	stdout, stderr := &stream{to: os.Stdout, out: out, report: report}, &stream{to: os.Stderr, out: out, report: report}
	cmd.Stdout, cmd.Stderr = stdout, stderr
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(syscall.SIGTERM) }, stopPatience
	// Outside of a container the daemon would outlive this process if that is killed, and sign
	// beside the next one. The kernel watches the thread that has started it.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return e, fault.New(fault.Config, "start %s: %w", e.program, err)
	}
	var forwarded atomic.Bool
	go func() {
		for {
			select {
			case <-ctx.Done():
				return
			case s := <-received:
				forwarded.Store(true)
				_ = cmd.Process.Signal(s) // one that has ended needs none
			}
		}
	}()
	if err := cmd.Wait(); cmd.ProcessState == nil {
		return e, fmt.Errorf("wait for %s: %w", e.program, err)
	}
	stdout.flush()
	stderr.flush()
	e.code, e.signaled, e.cause = cmd.ProcessState.ExitCode(), forwarded.Load(), out.symptoms().explain()
	if status, ok := cmd.ProcessState.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		e.code, e.signaled = 128+int(status.Signal()), e.signaled || status.Signal() == syscall.SIGKILL
		if out.symptoms().kind == nodelog.None {
			e.cause = "signal: " + status.Signal().String()
		}
	}
	return e, nil
}
