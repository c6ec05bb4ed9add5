package cometbft

import (
	"crypto/ed25519"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// fakeMempool is a node that answers every request with an HTTP status and, on success, these unconfirmed transactions.
func fakeMempool(t *testing.T, status int, txs ...[]byte) chain.Endpoint {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		if status == http.StatusOK {
			_ = json.NewEncoder(w).Encode(map[string]any{"jsonrpc": "2.0", "id": 1, "result": map[string]any{"total": strconv.Itoa(len(txs)), "txs": txs}})
		}
	}))
	t.Cleanup(server.Close)
	return chain.Endpoint(server.URL)
}

func TestPendingChangesOfAKeyAreFoundInEveryMempool(t *testing.T) {
	t.Parallel()
	stake, unstake, other := updateTx(key(t), 7, 0), updateTx(key(t), 0, 0), updateTx(make([]byte, ed25519.PublicKeySize), 7, 0)
	staking, unstaking := fakeMempool(t, http.StatusOK, other, stake), fakeMempool(t, http.StatusOK, unstake)
	unrelated, down := fakeMempool(t, http.StatusOK, other, []byte("a=b")), fakeMempool(t, http.StatusServiceUnavailable)
	for name, c := range map[string]struct {
		nodes []chain.Endpoint
		want  [][]byte
		code  fault.Code
	}{
		"only other transactions": {nodes: []chain.Endpoint{unrelated}},
		"changes on two nodes":    {nodes: []chain.Endpoint{staking, unrelated, unstaking}, want: [][]byte{stake, unstake}},
		"one node is down":        {nodes: []chain.Endpoint{down, staking}, want: [][]byte{stake}},
		"every node is down":      {nodes: []chain.Endpoint{down}, code: fault.Transient},
	} {
		a, err := New(nil, "c", c.nodes, comet.WithTimeout(time.Minute))
		require.NoError(t, err)
		found, err := a.findInMempools(t.Context(), key(t))
		require.Equal(t, c.code, fault.CodeOf(err), "%s: %v", name, err)
		require.ElementsMatch(t, c.want, found, name)
	}
}
