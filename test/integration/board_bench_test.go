//go:build integration && bench

package integration

import (
	"fmt"
	"io"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/rollcall-dev/rollcall/internal/board"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/test/bench"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

// benchBoard counts what people who look at the board cost others.
func benchBoard(t *testing.T) {
	w, c, account := boardOfCrowd(t, 5)
	address, end := w.serveBoard(t, plugin(t), account, "0")
	defer end()

	size := 0
	for _, path := range []string{"/", "/board.css", "/board.js", "/icon.svg", "/data.json"} {
		size += len(get(t, address+path))
	}
	awaitHeadline(t, address, "All 5 validators are signing")
	size += len(get(t, address+"/data.json")) // the first one had no blocks yet
	bench.Report(t, bench.AtMost("board: page and data of 5 validators", bench.Size, float64(size)/1024, 16, "KiB", "compressed, in 5 requests"))

	// measure lets three people look for so many seconds, or nobody.
	measure := func(seconds int, people int) (perBlock, perMinute float64) {
		since, asked, height := time.Now(), c.asked.Load(), c.height()
		for range seconds {
			for range people {
				get(t, address+"/data.json")
			}
			time.Sleep(time.Second) // this is what is measured
		}
		own := len(w.requests(t, since, func(e kubetest.AuditEvent) bool { return strings.HasPrefix(e.UserAgent, "rollcall/board") }))
		return float64(c.asked.Load()-asked) / float64(max(c.height()-height, 1)), float64(own) * 60 / time.Since(since).Seconds()
	}
	measure(5, 3) // the first 60 blocks are read
	blocks, minute := measure(40, 3)
	bench.Report(t, bench.AtMost("board: requests to nodes for a block, three people look", bench.Count, blocks, 3, "", "a block a second"))
	bench.Report(t, bench.AtMost("board: other requests to the API server a minute, all is well", bench.Count, minute, 60, "", ""))
	c.silent.Store(1)
	awaitHeadline(t, address, "4 of 5 validators are signing, and no other may fail")
	_, minute = measure(30, 3)
	bench.Report(t, bench.AtMost("board: other requests to the API server a minute, somebody is silent", bench.Count, minute, 150, "", ""))
	measure(40, 0) // until nobody counts as looking
	blocks, minute = measure(10, 0)
	bench.Report(t, bench.AtMost("board: requests while nobody looks", bench.Count, blocks+minute, 0, "", "to nodes and to the API server"))

	few, many := boardMemory(t, 5), boardMemory(t, 150)
	bench.Report(t, bench.AtMost("board: memory for 150 validators", bench.Size, many, 8, "MiB", fmt.Sprintf("%.1f MiB for 5", few)))
}

// boardOfCrowd is a world whose validators are a crowd's, and a kubeconfig that reaches them.
func boardOfCrowd(t *testing.T, n int) (*world, *crowd, string) {
	t.Helper()
	c := newCrowd(t, n)
	w := newWorld(t, setup{chainID: c.chainID, rpc: c.URL + "/{ordinal}", replicas: int32(n), keys: []map[string][]byte{}, network: func(spec map[string]any) {
		spec["validators"] = int64(n)
		spec["safety"] = map[string]any{"maxValidators": int64(n)}
	}})
	w.enroll(t, c)
	w.declareAllReady(t, n)
	return w, c, w.front(t, "rollcall", c.URL)
}

// get is a browser's request.
func get(t *testing.T, address string) []byte {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, address, nil)
	require.NoError(t, err)
	r.Header.Set("Accept-Encoding", "gzip") // asked for by hand, it isn't unpacked
	a, err := http.DefaultClient.Do(r)
	require.NoError(t, err)
	defer a.Body.Close()
	b, err := io.ReadAll(a.Body)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, a.StatusCode)
	return b
}

func awaitHeadline(t *testing.T, address, headline string) {
	t.Helper()
	require.Eventually(t, func() bool {
		a, err := http.Get(address + "/data.json") //nolint:noctx // the test's own limit ends it
		if err != nil {
			return false
		}
		defer a.Body.Close()
		b, _ := io.ReadAll(a.Body)
		return strings.Contains(string(b), `"headline":"`+headline+`"`)
	}, time.Minute, 100*time.Millisecond, headline)
}

// boardMemory is what one look adds to this process, in MiB.
func boardMemory(t *testing.T, n int) float64 {
	t.Helper()
	w, c, account := boardOfCrowd(t, n)
	config, err := clientcmd.BuildConfigFromFlags("", account)
	require.NoError(t, err)
	s, err := step.Connect("board", step.Common{Namespace: w.NS}, config, w.NS, step.NewLogger(io.Discard))
	require.NoError(t, err)
	require.NoError(t, s.FindNetwork(t.Context()))
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	b := board.New(board.PluginSource(s), w.network(t), board.Options{})
	var p board.View
	for p.LastHeight-p.FirstHeight < 59 { // all the blocks that the page shows
		p = b.PollOnce(t.Context())
	}
	require.Equal(t, fmt.Sprintf("All %d validators are signing", n), p.Headline)
	runtime.GC()
	runtime.ReadMemStats(&after)
	runtime.KeepAlive(b)
	grown := int64(after.HeapAlloc) - int64(before.HeapAlloc)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, k := range c.commits { // which the crowd has made meanwhile
		grown -= int64(len(k))
	}
	return float64(grown) / (1 << 20)
}
