//go:build e2e

package e2e

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/chainview"
)

// historyThroughService looks up a transaction after the first validator has lost it by a state sync.
func historyThroughService(t *testing.T, n *network) {
	n.rollcall(t, "scale", "5", "--without-argo")
	var found struct{ Txs []struct{ Hash string } }
	n.query(t, "the stake of the fifth validator", func(ctx context.Context, node chainview.Node) error {
		return node.RPC(ctx, "tx_search", map[string]string{"query": `"tx.height>0"`}, &found)
	})
	require.Len(t, found.Txs, 1)
	sent := n.height(t)
	n.awaitNewBlocks(t, recoveryInterval+3)
	n.requireExit(t, recoveryResync(t, n, 0), fault.OK)
	require.Greater(t, recoveryEarliest(t, n, 0), sent)

	// The API server's proxy picks one of the Service's endpoints at random.
	service := n.kube.CoreV1().Services(n.namespace)
	for range 30 {
		answer, err := service.ProxyGet("http", "validator-rpc", "26657", "tx", map[string]string{"hash": "0x" + found.Txs[0].Hash}).DoRaw(t.Context())
		require.NoError(t, err, string(answer))
		answer, err = service.ProxyGet("http", "validator-rpc", "1317", "cosmos/tx/v1beta1/txs/"+found.Txs[0].Hash, nil).DoRaw(t.Context())
		require.NoError(t, err, string(answer))
	}
}
