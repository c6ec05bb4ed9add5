package comet

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// fakeProvider serves recorded answers as a witness, and blocks net_info. first may replace the
// first answer to a request for a commit.
func fakeProvider(t *testing.T, first func(http.ResponseWriter)) (n *Nodes, e chain.Endpoint, height int64) {
	t.Helper()
	answers := map[string]string{"status": recorded(t, "status"), "commit": recorded(t, "commit"), "validators": recorded(t, "validators")}
	var asked atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var request struct{ Method string }
		_ = json.NewDecoder(r.Body).Decode(&request)
		switch answer, served := answers[request.Method]; {
		case !served:
			w.WriteHeader(http.StatusForbidden)
		case request.Method == "commit" && !asked.Swap(true):
			first(w)
		default:
			_, _ = io.WriteString(w, answer)
		}
	}))
	t.Cleanup(server.Close)
	e = chain.Endpoint(server.URL)
	n, err := NewNodes("recorded-1", []chain.Endpoint{e}, 0, WithThirdPartyNodes(e))
	require.NoError(t, err)
	commit, err := parseCommit(result(t, "commit"))
	require.NoError(t, err)
	return n, e, commit.height
}

func TestAWitnessBehindAProvidersProxy(t *testing.T) {
	t.Parallel()
	body := func(text string) func(http.ResponseWriter) {
		return func(w http.ResponseWriter) { _, _ = io.WriteString(w, text) }
	}
	for name, c := range map[string]struct {
		first func(http.ResponseWriter)
		want  fault.Code
	}{
		"a rate limit":                     {first: func(w http.ResponseWriter) { w.WriteHeader(http.StatusTooManyRequests) }},
		"a backend without the block":      {first: body(recorded(t, "future"))},
		"a backend whose last block it is": {first: body(strings.NewReplacer(`"canonical":true`, `"canonical":false`, `"canonical": true`, `"canonical": false`).Replace(recorded(t, "commit")))},
		"a backend on another chain":       {first: body(strings.ReplaceAll(recorded(t, "commit"), "recorded-1", "other-1")), want: fault.Config},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n, e, height := fakeProvider(t, c.first)
			_, err := n.Node(t.Context(), e)
			require.NoError(t, err, "it is not asked for its peers")
			_, err = n.Commits(t.Context(), e, height, height)
			require.Equal(t, c.want, fault.CodeOf(err), "%v", err)
		})
	}
}

func TestQueriesAvoidAnOutdatedNode(t *testing.T) {
	t.Parallel()
	answers := map[string]string{"status": recorded(t, "status")}
	frozen, current := newFakeNode(t, answers), newFakeNode(t, answers)
	n, err := NewNodes("recorded-1", []chain.Endpoint{frozen.Endpoint, current.Endpoint}, 0)
	require.NoError(t, err)
	n.PreferNode(current.Endpoint, []chain.Endpoint{frozen.Endpoint})
	err = n.tryEach(t.Context(), func(context.Context, chain.Endpoint) error { return fault.New(fault.Transient, "no response") })
	require.ErrorContains(t, err, "is behind the chain", "no answer is better than an outdated one")
	require.Zero(t, frozen.asked.Load())
}

func TestQueriesSkipAFollowerOnAnotherChain(t *testing.T) {
	t.Parallel()
	other := newFakeNode(t, map[string]string{"status": strings.ReplaceAll(recorded(t, "status"), "recorded-1", "other-1")})
	own := newFakeNode(t, map[string]string{"status": recorded(t, "status")})
	n, err := NewNodes("recorded-1", []chain.Endpoint{other.Endpoint, own.Endpoint}, 0, WithNonValidatorNodes(other.Endpoint))
	require.NoError(t, err)
	require.NoError(t, n.tryEach(t.Context(), func(context.Context, chain.Endpoint) error { return nil }))
}
