package comet

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// slowChain is a fake node that tells its height and, if there is one, the step of its
// consensus.
func slowChain(t *testing.T, still time.Duration, height func() int64, step string) *Nodes {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var request struct{ Method string }
		_ = json.NewDecoder(r.Body).Decode(&request)
		switch {
		case request.Method == "status":
			_, _ = fmt.Fprintf(w, `{"jsonrpc":"2.0","id":1,"result":{"node_info":{"id":"ab","network":"slow-1"},"sync_info":{"latest_app_hash":"","latest_block_height":"%d","latest_block_time":"2026-12-01T00:00:00Z","catching_up":false},"validator_info":{"address":"8A5875C75081AEFB603A23178350AE4542803C24","voting_power":"1"}}}`, height())
		case request.Method == "consensus_state" && step != "":
			_, _ = fmt.Fprintf(w, `{"jsonrpc":"2.0","id":1,"result":{"round_state":{"height/round/step":"46/0/%s"}}}`, step)
		default:
			_, _ = fmt.Fprint(w, `{"jsonrpc":"2.0","id":1,"error":{"code":-32601,"message":"Method not found"}}`)
		}
	}))
	t.Cleanup(server.Close)
	n, err := NewNodes("slow-1", []chain.Endpoint{chain.Endpoint(server.URL)}, still)
	require.NoError(t, err)
	n.PollInterval = time.Millisecond
	return n
}

func TestAChainThatPausesIsNotAHaltedOne(t *testing.T) {
	t.Parallel()
	const pause = 400 // polls, each of a millisecond or more
	var polls atomic.Int64
	n := slowChain(t, 20*time.Millisecond, func() int64 {
		if polls.Add(1) <= pause {
			return 45
		}
		return 46
	}, "1")
	require.NoError(t, n.AwaitBlock(t.Context(), 1, nil))
	require.Greater(t, polls.Load(), int64(pause), "it waited for the block")
}

func TestAChainThatWaitsForATransactionIsNotWaitedFor(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		step     string
		onDemand bool
	}{"the node tells": {"2", false}, "the option tells": {"", true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := slowChain(t, time.Minute, func() int64 { return 45 }, c.step)
			n.BlocksOnDemand = c.onDemand
			require.NoError(t, n.AwaitBlock(t.Context(), 3, func(context.Context, chain.Endpoint) (bool, error) { return false, nil }))
		})
	}
}
