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
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// fakeProvider is a public RPC node at height 9 with all blocks, of which only block 8 is recorded.
// It answers with the HTTP status that reject returns, unless that is 0.
func fakeProvider(t *testing.T, reject func(method, height string) int, status ...string) string {
	t.Helper()
	answers := atNine(append(status, `"earliest_block_height":"1"`, `"earliest_block_height":"1"`)...)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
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
	}))
	t.Cleanup(s.Close)
	return s.URL
}

func TestAPartialAnswerIsNeitherSilenceNorNoPeer(t *testing.T) {
	t.Parallel()
	complete := func(string, string) int { return 0 }
	onlyBlock8 := func(method, height string) int {
		if method == "commit" && height != "8" {
			return http.StatusTooManyRequests
		}
		return 0
	}
	noCommits := func(method, _ string) int {
		if method == "commit" {
			return http.StatusBadGateway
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
	// It answers later than the guard waits for further nodes once one has answered.
	slow := func(method, _ string) int {
		if method == "status" {
			time.Sleep(1500 * time.Millisecond)
		}
		return 0
	}
	for name, c := range map[string]struct {
		s     subject
		hosts []string
		code  fault.Code
		want  string
	}{
		"a found vote outlasts a rate limit": {subject{address: signer, lastSigned: 3}, []string{fakeProvider(t, onlyBlock8)}, fault.Refused, "signed block 8"},
		"unread commits are not silence":     {subject{address: silent, lastSigned: 3}, []string{fakeProvider(t, onlyBlock8)}, fault.Transient, "HTTP status 429"},
		"nor are they a first start":         {subject{address: signer, inGenesis: true}, []string{fakeProvider(t, noCommits)}, fault.Transient, "--double-sign-guard=false"},
		"a limited status is repeated":       {subject{address: signer, lastSigned: 7}, []string{fakeProvider(t, limitsOnce("status"))}, fault.Refused, "signed block 8"},
		"a limit that passes lets it start":  {subject{address: silent, lastSigned: 7}, []string{fakeProvider(t, limitsOnce("validators"))}, fault.OK, ""},
		"a slow node completes the answer":   {subject{address: signer, lastSigned: 7}, []string{fakeProvider(t, noCommits), fakeProvider(t, slow)}, fault.Refused, "signed block 8"},
		"a pruned node does not end the search": {
			subject{address: signer, lastSigned: 7},
			[]string{
				fakeProvider(t, complete, `"latest_block_height":"5"`, `"latest_block_height":"10"`, `"earliest_block_height":"1"`, `"earliest_block_height":"10"`),
				fakeProvider(t, slow),
			},
			fault.Refused, "signed block 8",
		},
		"nodes that all start together do not wait for each other": {
			subject{address: signer, lastSigned: 7}, []string{fakeProvider(t, noCommits, `"catching_up":false`, `"catching_up":true`)}, fault.OK, "",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c.s.chainID, c.s.hosts = "recorded-1", c.hosts
			err := c.s.check(t.Context(), 0, slog.New(slog.DiscardHandler))
			require.Equal(t, c.code, fault.CodeOf(err), "%v", err)
			if c.want != "" {
				require.ErrorContains(t, err, c.want)
			}
		})
	}
}
