package join

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// fakeGenesisNode answers every request with a genesis, or refuses it as CometBFT does for a large one.
func fakeGenesisNode(t *testing.T, genesis string) chain.Endpoint {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if genesis == "" {
			fmt.Fprint(w, `{"jsonrpc":"2.0","id":1,"error":{"code":-32603,"message":"Internal error","data":"genesis response is large"}}`)
			return
		}
		fmt.Fprintf(w, `{"jsonrpc":"2.0","id":1,"result":{"genesis":%s}}`, genesis)
	}))
	t.Cleanup(server.Close)
	return chain.Endpoint(server.URL)
}

func TestOnlyTheChainsGenesisIsAccepted(t *testing.T) {
	t.Parallel()
	const final = `{"chain_id": "test-1", "genesis_time": "2026-01-01T00:00:00Z",
		"app_state": {"genutil": {"gen_txs": [{"body": 1}]}, "staking": {"validators": [], "max": 9007199254740993}}}`
	edited := func(old, replacement string) string { return strings.Replace(final, old, replacement, 1) }
	preGenesis := edited(`{"body": 1}`, "")
	for name, scene := range map[string]struct {
		file   string
		served [2]string
		want   string
	}{
		"the genesis":                {file: final, served: [2]string{final, final}},
		"in another order":           {file: edited(`"validators": [], "max": 9007199254740993`, `"max":9007199254740993,"validators":[]`), served: [2]string{final}},
		"no node serves it":          {file: final},
		"one node has a placeholder": {file: final, served: [2]string{preGenesis, final}},
		"an exported state":          {file: strings.Replace(preGenesis, `"validators": []`, `"validators": [{}]`, 1)},
		"a registry's chain.json":    {file: `{"chain_name": "test", "chain_id": "test-1", "status": "live"}`, want: "it has no app_state"},
		"a pre-genesis":              {file: preGenesis, want: "neither validators nor genesis transactions"},
		"another launch":             {edited("2026-01-01", "2026-01-02"), [2]string{"", final}, "RPC nodes in genesis_time"},
		"another last digit":         {edited("993", "992"), [2]string{final, ""}, "RPC nodes in app_state.staking"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := RPCNodes{ChainID: "test-1", Client: comet.New(), Endpoints: []chain.Endpoint{fakeGenesisNode(t, scene.served[0]), fakeGenesisNode(t, scene.served[1])}}
			err := nodes.VerifyGenesis(t.Context(), []byte(scene.file))
			if scene.want == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, scene.want)
			require.Equal(t, fault.Config, fault.CodeOf(err))
		})
	}
}
