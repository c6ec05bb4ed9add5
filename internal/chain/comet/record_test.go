//go:build record

package comet

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

// TestRecordAnswers renews testdata with the answers of a real node:
//
//	go test -tags record -run TestRecordAnswers ./internal/chain/comet
func TestRecordAnswers(t *testing.T) {
	n := localnet.Start(t, localnet.Options{Genesis: 4, Accounts: 5, ChainID: "recorded-1"})
	n.WaitHeight(0, 5)
	u, err := ParseEndpoint(chain.Endpoint(n.RPC(0)))
	require.NoError(t, err)
	record := func(name, method, params string) {
		request := fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"method":%q,"params":{%s}}`, method, params)
		require.True(t, json.Valid([]byte(request)), request)
		answer, _, err := New().post(t.Context(), u, method, []byte(request))
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join("testdata", name+".json"), answer, 0o600))
	}
	record("status", "status", "")
	record("net_info", "net_info", "")
	n.StopNode(3, syscall.SIGTERM)
	n.WaitHeight(0, n.Height(0)+4)
	height := fmt.Sprintf(`"height":"%d"`, n.Height(0)-1)
	record("validators", "validators", height+`,"per_page":"100"`)
	record("commit", "commit", height)
	record("block", "block", `"height":"1"`)
	record("block_results", "block_results", `"height":"1"`)
	record("query", "abci_query", `"path":"/cosmos.staking.v1beta1.Query/Params"`)
	record("future", "commit", `"height":"99999999"`)
	record("no_tx", "tx", `"hash":"q6urq6urq6urq6urq6urq6urq6urq6urq6urq6urq6s="`)
	record("broadcast", "broadcast_tx_sync", `"tx":"AAAA"`)
}
