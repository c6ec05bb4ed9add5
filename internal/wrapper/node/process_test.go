package node

import (
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAnotherChainsProgramIsInTheImage(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "gaiad"), nil, 0o755))
	_, err := findBinary("osmosisd")
	require.EqualError(t, err, "osmosisd is not in this image, but gaiad is; use another image, or --chain cosmoshub")

	require.NoError(t, os.WriteFile(filepath.Join(dir, "osmosisd"), nil, 0o600))
	_, err = findBinary("osmosisd")
	require.ErrorContains(t, err, "/osmosisd is not executable by user ")
	require.ErrorContains(t, err, "; make the binary readable and executable for all users in the image: chmod 755")
}

func TestAProgramForAnotherProcessor(t *testing.T) {
	t.Parallel()
	other, machine := "arm64", byte(183)
	if runtime.GOARCH == other {
		other, machine = "amd64", 62
	}
	self, err := os.Executable()
	require.NoError(t, err)
	raw, err := os.ReadFile(self)
	require.NoError(t, err)
	raw[18] = machine // e_machine in the header
	path := filepath.Join(t.TempDir(), "osmosisd")
	require.NoError(t, os.WriteFile(path, raw, 0o755))
	_, err = findBinary(path)
	require.EqualError(t, err, "osmosisd is built for "+other+", but this host's architecture is "+runtime.GOARCH+"; use an image for "+runtime.GOARCH)
}

func TestTheProgramsEnd(t *testing.T) {
	for script, want := range map[string]int{"exit 7": 7, "kill -KILL $$": 137, "exit 0": 0} {
		e, err := supervise(t.Context(), "/bin/sh", []string{"-c", script}, &logScanner{}, keyReport{})
		require.NoError(t, err)
		require.Equal(t, want, e.code, script)
	}
	_, err := supervise(t.Context(), filepath.Join(t.TempDir(), "none"), nil, &logScanner{}, keyReport{})
	require.ErrorContains(t, err, "start none: ")
}

func TestSignalsReachTheProgram(t *testing.T) {
	ready := filepath.Join(t.TempDir(), "ready")
	ended := make(chan int, 1)
	go func() {
		e, _ := supervise(t.Context(), "/bin/sh", []string{"-c", "trap 'exit 9' TERM; touch " + ready + "; while :; do sleep 0.05; done"}, &logScanner{}, keyReport{})
		ended <- e.code
	}()
	require.Eventually(t, func() bool { _, err := os.Stat(ready); return err == nil }, 30*time.Second, 10*time.Millisecond)
	require.NoError(t, syscall.Kill(os.Getpid(), syscall.SIGTERM))
	require.Equal(t, 9, <-ended)
}
