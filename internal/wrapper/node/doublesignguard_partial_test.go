package node

import (
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// fakeProvider serves a fakeProviderHandler, and returns its URL.
func fakeProvider(t *testing.T, reject func(method, height string) int, status ...string) string {
	t.Helper()
	s := httptest.NewServer(fakeProviderHandler(reject, status...))
	t.Cleanup(s.Close)
	return s.URL
}

// fakeProviderHandler is a public RPC node at height 9 with all blocks, of which only block 8 is recorded.
// It answers with the HTTP status that reject returns, unless that is 0.
func fakeProviderHandler(reject func(method, height string) int, status ...string) http.Handler {
	answers := atNine(append(status, `"earliest_block_height":"1"`, `"earliest_block_height":"1"`)...)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var request struct {
			Method string
			Params struct{ Height string }
		}
		_ = json.NewDecoder(r.Body).Decode(&request)
		raw, _ := os.ReadFile("../../chain/comet/testdata/" + request.Method + ".json") // empty if it was not recorded
		text := answers(request.Method, request.Params.Height, string(raw))
		switch code := reject(request.Method, request.Params.Height); {
		case code != 0:
			w.WriteHeader(code)
		case text == "":
			w.WriteHeader(http.StatusNotFound)
		default:
			_, _ = io.WriteString(w, text)
		}
	})
}

func complete(string, string) int { return 0 }

func noCommits(method, _ string) int {
	if method == "commit" {
		return http.StatusBadGateway
	}
	return 0
}

func TestAPartialAnswerIsNeitherSilenceNorNoPeer(t *testing.T) {
	t.Parallel()
	onlyBlock8 := func(method, height string) int {
		if method == "commit" && height != "8" {
			return http.StatusTooManyRequests
		}
		return 0
	}
	limitsOnce := func(limited string) func(string, string) int {
		var asked atomic.Bool
		return func(method, _ string) int {
			if method == limited && !asked.Swap(true) {
				return http.StatusTooManyRequests
			}
			return 0
		}
	}
	for name, c := range map[string]struct {
		s     localNode
		hosts []string
		code  fault.Code
		want  string
	}{
		"a found vote outlasts a rate limit": {localNode{address: signer, lastSignedHeight: 3}, []string{fakeProvider(t, onlyBlock8)}, fault.Refused, "signed block 8"},
		"unread commits are not silence":     {localNode{address: silent, lastSignedHeight: 3}, []string{fakeProvider(t, onlyBlock8)}, fault.Transient, "HTTP status 429"},
		"nor are they a first start":         {localNode{address: signer, inGenesis: true}, []string{fakeProvider(t, noCommits)}, fault.Transient, "--double-sign-guard=false"},
		"a limited status is repeated":       {localNode{address: signer, lastSignedHeight: 7}, []string{fakeProvider(t, limitsOnce("status"))}, fault.Refused, "signed block 8"},
		"a limit that passes lets it start":  {localNode{address: silent, lastSignedHeight: 7}, []string{fakeProvider(t, limitsOnce("validators"))}, fault.OK, ""},
		"nodes that all start together do not wait for each other": {
			localNode{address: signer, lastSignedHeight: 7}, []string{fakeProvider(t, noCommits, `"catching_up":false`, `"catching_up":true`)}, fault.OK, "",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c.s.chainID, c.s.peerHosts = "recorded-1", c.hosts
			err := c.s.checkDoubleSign(t.Context(), 0, slog.New(slog.DiscardHandler))
			require.Equal(t, c.code, fault.CodeOf(err), "%v", err)
			if c.want != "" {
				require.ErrorContains(t, err, c.want)
			}
		})
	}
}

// fakeInternet connects to two providers in memory. The host "slow" responds later than the guard waits
// for further nodes once one has responded.
type fakeInternet struct{ fast, slow http.Handler }

func (f fakeInternet) RoundTrip(r *http.Request) (*http.Response, error) {
	provider := f.fast
	if r.URL.Hostname() == "slow" {
		provider = f.slow
		select {
		case <-r.Context().Done():
			return nil, r.Context().Err()
		case <-time.After(publicSlowPeerGrace + time.Millisecond):
		}
	}
	response := httptest.NewRecorder()
	provider.ServeHTTP(response, r)
	return response.Result(), nil
}

func TestASlowNodeCompletesTheAnswer(t *testing.T) {
	t.Parallel()
	for name, fast := range map[string]http.Handler{
		"of a node without commits": fakeProviderHandler(noCommits),
		"of a pruned node": fakeProviderHandler(complete,
			`"latest_block_height":"5"`, `"latest_block_height":"10"`, `"earliest_block_height":"1"`, `"earliest_block_height":"10"`),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := localNode{address: signer, lastSignedHeight: 7, chainID: "recorded-1", peerHosts: []string{"http://fast", "http://slow"}}
				client := s.rpcClient()
				comet.WithTransport(fakeInternet{fast: fast, slow: fakeProviderHandler(complete)})(client)
				err := s.searchForOtherSigner(t.Context(), client)
				require.Equal(t, fault.Refused, fault.CodeOf(err), "%v", err)
				require.ErrorContains(t, err, "signed block 8")
			})
		})
	}
}
