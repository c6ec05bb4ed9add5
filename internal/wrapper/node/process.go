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

// This file finds the chain binary, and runs it as a child process.

// findBinary returns the absolute path of the chain binary, or an error that explains why it cannot run in this
// image.
func findBinary(name string) (string, error) {
	path, err := exec.LookPath(name)
	if err != nil {
		return "", binaryNotFound(name)
	}
	if path, err = filepath.Abs(path); err != nil {
		return "", fmt.Errorf("find %s: %w", name, err)
	}
	return path, checkArchitecture(path)
}

// binaryNotFound explains why the PATH has no executable with this name. If the image has the binary of another
// known chain, the error names that binary.
func binaryNotFound(name string) error {
	otherBinary := ""
	for _, dir := range filepath.SplitList(os.Getenv("PATH")) {
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
			return fault.New(fault.Config, "%s is not executable by user %d", filepath.Join(dir, name), os.Getuid()).
				WithAdvice("make the binary readable and executable for all users in the image: chmod 755")
		}
		files, err := os.ReadDir(dir)
		if err != nil {
			continue
		}
		for _, f := range files {
			if otherBinary == "" && profile.ChainWithBinary(f.Name()) != "" {
				otherBinary = f.Name()
			}
		}
	}
	if otherBinary != "" {
		return fault.New(fault.Config, "%s is not in this image, but %s is", name, otherBinary).
			WithAdvice("use another image, or --chain %s", profile.ChainWithBinary(otherBinary))
	}
	return fault.New(fault.Config, "%s is not in this image (searched %s)", name, os.Getenv("PATH")).
		WithAdvice("use an image that contains the binary")
}

// architectures maps ELF machine types to GOARCH names.
var architectures = map[elf.Machine]string{
	elf.EM_X86_64:  "amd64",
	elf.EM_AARCH64: "arm64",
	elf.EM_RISCV:   "riscv64",
	elf.EM_386:     "386",
	elf.EM_ARM:     "arm",
	elf.EM_PPC64:   "ppc64le",
	elf.EM_S390:    "s390x",
}

// checkArchitecture returns an error for a binary that is built for another CPU architecture. It accepts a file that is
// not in ELF format, because that may be a script.
func checkArchitecture(path string) error {
	f, err := elf.Open(path)
	if err != nil {
		return nil
	}
	defer func() { _ = f.Close() }()
	if arch := architectures[f.Machine]; arch != "" && arch != runtime.GOARCH {
		return fault.New(fault.Config, "%s is built for %s, but this host's architecture is %s", filepath.Base(path), arch, runtime.GOARCH).
			WithAdvice("use an image for %s", runtime.GOARCH)
	}
	return nil
}

// runInit runs the chain binary's init command, which writes the default files into an empty home directory.
func runInit(ctx context.Context, binary string, args []string, name, chainID, home string) error {
	if err := os.RemoveAll(home); err != nil { // a restarted container finds the previous files
		return fmt.Errorf("clear the directory for default files: %w", err)
	}
	args = append(slices.Clone(args), name, "--chain-id", chainID, "--home", home)
	cmd := exec.CommandContext(ctx, binary, args...)
	var printed bytes.Buffer
	cmd.Stdout, cmd.Stderr = &printed, &printed
	if err := cmd.Run(); err != nil {
		return fault.New(fault.Config, "%s %s: %w: %s", filepath.Base(binary), strings.Join(args, " "), err, lastLines(printed.String()))
	}
	return nil
}

// lastLines returns the end of a command's output, which usually has the cause of a failure.
func lastLines(text string) string {
	const maxLines = 3
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(lines[max(0, len(lines)-maxLines):], " / ")
}

// forwardedSignals are passed on to the chain binary. The kubelet sends SIGTERM. Users send the others, such as
// SIGQUIT for a dump of the goroutines.
var forwardedSignals = []os.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGHUP, syscall.SIGUSR1, syscall.SIGUSR2}

// stopTimeout is how long the chain binary may take to exit after rollcall-node stops it. It is then killed.
const stopTimeout = 10 * time.Second

// exitStatus describes how the chain binary has exited.
type exitStatus struct {
	binary string
	code   int // the exit code, or 128 plus the number of the signal that ended the process
	// signaled is true when a signal from outside the process has ended it.
	signaled bool
	// cause is the line of the binary's log that best explains the exit.
	cause string
}

func (e exitStatus) String() string {
	return strings.TrimSuffix(fmt.Sprintf("%s exited with code %d: %s", e.binary, e.code, e.cause), ": ")
}

// supervise runs the chain binary as a child process, and forwards signals and output. It stops the binary when ctx
// ends.
func supervise(ctx context.Context, binary string, args []string, scanner *logScanner, report keyReport) (exitStatus, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	received := make(chan os.Signal, len(forwardedSignals))
	signal.Notify(received, forwardedSignals...)
	defer signal.Stop(received)
	exit := exitStatus{binary: filepath.Base(binary)}
	cmd := exec.CommandContext(ctx, binary, args...)
	stdout := &outputStream{destination: os.Stdout, scanner: scanner, report: report}
	stderr := &outputStream{destination: os.Stderr, scanner: scanner, report: report}
	cmd.Stdout, cmd.Stderr = stdout, stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = stopTimeout
	// Outside a container, the chain binary would survive if this process were killed, and could sign at the same time
	// as the binary of the next start. Pdeathsig prevents that. The kernel ties Pdeathsig to the thread that starts the
	// child, so this goroutine must keep its thread.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return exit, fault.New(fault.Config, "start %s: %w", exit.binary, err)
	}
	var forwarded atomic.Bool
	go func() {
		for {
			select {
			case <-ctx.Done():
				return
			case sig := <-received:
				forwarded.Store(true)
				_ = cmd.Process.Signal(sig) // fails only if the process has exited already
			}
		}
	}()
	if err := cmd.Wait(); cmd.ProcessState == nil {
		return exit, fmt.Errorf("wait for %s: %w", exit.binary, err)
	}
	stdout.flush()
	stderr.flush()
	exit.code = cmd.ProcessState.ExitCode()
	exit.signaled = forwarded.Load()
	exit.cause = scanner.symptoms().likelyCause()
	if status, ok := cmd.ProcessState.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		exit.code = 128 + int(status.Signal())
		exit.signaled = exit.signaled || status.Signal() == syscall.SIGKILL
		if scanner.symptoms().kind == nodelog.Unrecognized {
			exit.cause = "signal: " + status.Signal().String()
		}
	}
	return exit, nil
}
