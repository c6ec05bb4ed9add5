//go:build bench

package bench_test

import (
	"archive/tar"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/bench"
	"github.com/rollcall-dev/rollcall/test/gobuild"
)

var (
	snapshotMiB    = flag.Int("snapshot-mib", 2048, "size of the lz4 archive")
	snapshotRounds = flag.Int("snapshot-rounds", 3, "how often each program unpacks it")
)

// TestSnapshot compares the extraction that rollcall-node uses, which downloads the archive over
// loopback, with lz4 and tar, which read the file. Neither flushes the files to the disk.
func TestSnapshot(t *testing.T) {
	dir := t.TempDir()
	archive, target := filepath.Join(dir, "snapshot.tar.lz4"), filepath.Join(dir, "home")
	files := writeArchive(t, archive, int64(*snapshotMiB)<<20)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, archive) }))
	defer server.Close()
	unpack, err := gobuild.Build(t.Context(), gobuild.Own("test/bench/unpack"))
	require.NoError(t, err)

	measure := func(name string, args ...string) (seconds float64, output string) {
		require.NoError(t, os.Mkdir(target, 0o700))
		syscall.Sync() // the writes of one run must not slow down the next
		cmd := exec.CommandContext(t.Context(), name, args...)
		cmd.Env = append(os.Environ(), "GOGC=100") // as in a pod
		began := time.Now()
		out, err := cmd.CombinedOutput()
		seconds = time.Since(began).Seconds()
		require.NoError(t, err, string(out))
		extracted, err := os.ReadDir(filepath.Join(target, "data", "application.db"))
		require.NoError(t, err)
		require.Len(t, extracted, files)
		require.NoError(t, os.RemoveAll(target))
		return seconds, string(out)
	}
	var ours, theirs []float64
	var peak float64
	for range *snapshotRounds {
		seconds, _ := measure("bash", "-o", "pipefail", "-c", `lz4 -dc "$0" | tar -xC "$1"`, archive, target)
		theirs = append(theirs, seconds)
		seconds, output := measure(unpack, server.URL, target)
		kib, err := strconv.ParseFloat(strings.TrimSpace(output), 64)
		require.NoError(t, err)
		ours, peak = append(ours, seconds), max(peak, kib/1024)
	}
	median := func(all []float64) float64 { return slices.Sorted(slices.Values(all))[len(all)/2] }
	what := fmt.Sprintf("unpacking an lz4 snapshot of %d MiB", *snapshotMiB)
	bench.Report(t, bench.AtMost(what+", against lz4 -d | tar x", bench.Time, median(ours)/median(theirs), 1.3, "times", fmt.Sprintf("%.1f s against %.1f s", ours, theirs)))
	memory := bench.AtMost(what+": memory", bench.Size, peak, 128, "MiB", "peak resident set")
	bench.Report(t, memory)
	require.True(t, memory.Met())
}

// writeArchive compresses files with the lz4 command until the archive has the size, and returns
// their number. Like LevelDB's tables, they have 2 MiB and compress only a little.
func writeArchive(t *testing.T, path string, size int64) (files int) {
	t.Helper()
	out, err := os.Create(path)
	require.NoError(t, err)
	lz4 := exec.CommandContext(t.Context(), "lz4", "-c")
	lz4.Stdout = out
	in, err := lz4.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, lz4.Start())

	const record, shared = 128, 40 // bytes, of which a record repeats its predecessor's first ones
	table, random, w := make([]byte, 2<<20), rand.NewChaCha8([32]byte{}), tar.NewWriter(in)
	for written := int64(0); written < size; files++ {
		_, _ = random.Read(table)
		for at := record; at < len(table); at += record {
			copy(table[at:at+shared], table)
		}
		require.NoError(t, w.WriteHeader(&tar.Header{Name: fmt.Sprintf("data/application.db/%06d.ldb", files), Mode: 0o600, Size: int64(len(table)), ModTime: time.Now()}))
		_, err = w.Write(table)
		require.NoError(t, err)
		info, err := out.Stat()
		require.NoError(t, err)
		written = info.Size()
	}
	for _, database := range []string{"blockstore.db", "state.db"} {
		require.NoError(t, w.WriteHeader(&tar.Header{Name: "data/" + database + "/LOCK", Mode: 0o600, ModTime: time.Now()}))
	}
	require.NoError(t, w.Close())
	require.NoError(t, in.Close())
	require.NoError(t, lz4.Wait())
	require.NoError(t, out.Close())
	return files
}
