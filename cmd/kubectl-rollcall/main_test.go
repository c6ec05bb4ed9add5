//go:build unix

package main

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// windowVariable turns the test binary into a command whose cleanup echoes its input.
const windowVariable = "TEST_SIGNAL_WINDOW"

func TestMain(m *testing.M) {
	window, err := time.ParseDuration(os.Getenv(windowVariable))
	if err != nil {
		os.Exit(m.Run())
	}
	ctx := contextUntilSignal(window)
	fmt.Println("running")
	<-ctx.Done()
	fmt.Println("stopping")
	_, _ = io.Copy(os.Stdout, os.Stdin)
}

// startStopping returns that command after its first SIGTERM, with its input and output.
func startStopping(t *testing.T, window time.Duration) (*exec.Cmd, io.WriteCloser, *bufio.Scanner) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0])
	cmd.Env = append(os.Environ(), windowVariable+"="+window.String())
	input, err := cmd.StdinPipe()
	require.NoError(t, err)
	output, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	lines := bufio.NewScanner(output)
	require.True(t, lines.Scan())
	require.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
	require.True(t, lines.Scan())
	require.Equal(t, "stopping", lines.Text())
	return cmd, input, lines
}

func TestADuplicateSignalDoesNotCutTheCleanupShort(t *testing.T) {
	t.Parallel()
	cmd, input, output := startStopping(t, time.Hour)
	// Signals are handled asynchronously, so a process can respond once more after a fatal one.
	for range 100 {
		require.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
		_, err := fmt.Fprintln(input, "alive")
		require.NoError(t, err)
		require.True(t, output.Scan(), "the process has ended")
	}
	require.NoError(t, input.Close())
	require.NoError(t, cmd.Wait())
}

func TestALaterSignalEndsTheProcess(t *testing.T) {
	t.Parallel()
	cmd, _, _ := startStopping(t, time.Millisecond)
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	require.Eventually(t, func() bool { return cmd.Process.Signal(syscall.SIGTERM) != nil }, time.Minute, 10*time.Millisecond)
	require.EqualError(t, <-ended, "signal: terminated")
}
