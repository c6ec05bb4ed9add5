//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// frozenQuorum freezes two of four nodes, one of which the board queries first, and reads every headline until the halt is reported.
func frozenQuorum(t *testing.T, n *network) {
	const halted, margin = "The chain is halted", "can fail without halting"
	board := n.submit(t, "board", "--open=false", "--port=0")
	url := regexp.MustCompile(`http://\S+`)
	n.until(t, "the board's address", func() bool { return url.MatchString(board.output.String()) })
	address := url.FindString(board.output.String())
	awaitBoard(t, address, "All 4 validators are signing", "")

	pids := slices.Concat(processesOf(t, n.pod(t, 0)), processesOf(t, n.pod(t, 1)))
	thaw := sync.OnceFunc(func() { signalAll(pids, syscall.SIGCONT) })
	defer thaw()
	signalAll(pids, syscall.SIGSTOP)
	frozenAt := time.Now()
	var unreadyAt time.Time
	var last string
	// n.until would query the frozen nodes.
	eventuallyEvery(t, 200*time.Millisecond, time.Minute, "the halt on the board", func(context.Context) (bool, string) {
		if unreadyAt.IsZero() && !workload.IsReady(n.pod(t, 0)) && !workload.IsReady(n.pod(t, 1)) {
			unreadyAt = time.Now()
			t.Logf("%.1f s: both pods are unready", time.Since(frozenAt).Seconds())
		}
		headline := boardHeadline(t, address)
		if headline != last {
			t.Logf("%.1f s: %s", time.Since(frozenAt).Seconds(), headline)
		}
		last = headline
		const podPolls = 5 * time.Second // the board reads the pods every 2.1 s
		if !unreadyAt.IsZero() && time.Since(unreadyAt) > podPolls {
			require.NotContains(t, headline, margin)
		}
		return strings.HasPrefix(headline, halted), headline
	})
	require.Contains(t, last, "The ready pods have only", "the halt was named by its duration alone")
	status := execute(t, "", n.installed.plugin, "-n", n.namespace, "status")
	t.Logf("%.1f s: %s", time.Since(frozenAt).Seconds(), status)
	require.Regexp(t, "^"+halted, status)

	thaw()
	n.awaitHealthy(t)
	require.Equal(t, "Healthy", n.outputOf(t, fault.OK, "status", n.resource(t).Name, "-o", "jsonpath={.verdict.state}"))
}

// boardHeadline returns the headline of a board, with its explanation.
func boardHeadline(t *testing.T, address string) string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, address+"/data.json", nil)
	require.NoError(t, err)
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer response.Body.Close()
	var page struct{ Headline, Detail string }
	require.NoError(t, json.NewDecoder(response.Body).Decode(&page))
	return page.Headline + ". " + page.Detail
}
