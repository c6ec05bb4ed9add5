//go:build integration && bench

package integration

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/bench"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

// benchMetrics measures the memory and the requests of a watcher whose metrics are scraped, in a healthy network.
func benchMetrics(t *testing.T) {
	const (
		validators     = 150
		scrapeInterval = 15 * time.Second // that of the guide
		scrapes        = 4
	)
	t.Setenv("GOGC", "") // a pod has no GOGC
	w, nodes, _ := boardOfCrowd(t, validators)
	w.grant(t, "components/watcher")
	address := freeAddress(t)
	variables := map[string]string{"LEASE": "rollcall-watch", "LISTEN": address}
	watcher := w.startAs(t, w.login(t, "rollcall-watch"), "watch", "watcher", variables)
	watcher.until(t, "the first reconciliation", func() bool { return int(w.network(t).Status.Signing) == validators })

	// The scrapes begin half an interval later, so that the measured minute does not begin with a reconciliation.
	time.Sleep(scrapeInterval / 2)
	since, nodeRequests := time.Now(), nodes.asked.Load()
	ticker := time.NewTicker(scrapeInterval)
	defer ticker.Stop()
	for range scrapes {
		require.Equal(t, validators, strings.Count(scrape(t, address), "\nrollcall_validator_signing{"))
		<-ticker.C
	}
	nodeRequests = nodes.asked.Load() - nodeRequests
	account := "system:serviceaccount:" + w.NS + ":rollcall-watch"
	apiRequests := len(w.Requests(t, since, func(e kubetest.AuditEvent) bool { return e.User.Username == account }))
	require.Positive(t, apiRequests)

	memory := make(chan float64, 1)
	go func() { memory <- watcher.peak() }()
	scrape(t, address)
	require.NoError(t, watcher.cmd.Process.Signal(syscall.SIGTERM))
	watcher.succeeds(t)

	name := fmt.Sprintf("watcher of %d validators: ", validators)
	bench.Report(t, bench.AtMost(name+"memory", bench.Size, <-memory, 64, "MiB", "peak"))
	bench.Report(t, bench.AtMost(name+"requests to nodes a minute", bench.Count, float64(nodeRequests), 2200, "", "with four scrapes"))
	bench.Report(t, bench.AtMost(name+"requests to the API server a minute", bench.Count, float64(apiRequests), 100, "", "with four scrapes"))
}

// freeAddress returns a loopback address on which nothing listens.
func freeAddress(t *testing.T) string {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, listener.Close())
	return listener.Addr().String()
}

func scrape(t *testing.T, address string) string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+"/metrics", nil)
	require.NoError(t, err)
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return string(text)
}
