package adapters_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/chain/cometbft"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// recordedNode serves a recorded status, and gives every other request the same answer.
func recordedNode(t *testing.T, answer string) (chainID string, endpoints []chain.Endpoint) {
	t.Helper()
	status, err := os.ReadFile("../comet/testdata/status.json")
	require.NoError(t, err)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var request struct{ Method string }
		assert.NoError(t, json.NewDecoder(r.Body).Decode(&request))
		if request.Method == "status" {
			fmt.Fprintf(w, "%s", status)
		} else {
			fmt.Fprintf(w, `{"jsonrpc":"2.0","id":1,%s}`, answer)
		}
	}))
	t.Cleanup(server.Close)
	node, err := comet.New().Status(t.Context(), chain.Endpoint(server.URL))
	require.NoError(t, err)
	return node.ChainID, []chain.Endpoint{chain.Endpoint(server.URL)}
}

func TestTheSDKIsDetectedWithoutTheWordingOfErrors(t *testing.T) {
	t.Parallel()
	response := func(fields string) string { return `"result":{"response":{"height":"5",` + fields + `}}` }
	for name, c := range map[string]struct {
		answer     string
		sdk, fails bool
	}{
		"the SDK without x/staking": {answer: response(`"code":6,"codespace":"sdk"`), sdk: true},
		"kvstore":                   {answer: response(`"code":0,"log":"does not exist"`)},
		"a value for every query":   {answer: response(`"code":0,"value":"e30="`)},
		"the SDK's code and words":  {answer: response(`"code":6,"log":"unknown query path"`)},
		"its own codespace":         {answer: response(`"code":1,"codespace":"sequencer"`)},
		"an error of the RPC":       {answer: `"error":{"code":-32603,"message":"Internal error","data":"unsupported"}`},
		"a blocked method":          {answer: `"error":{"code":-32601,"message":"Method not found"}`, fails: true},
	} {
		chainID, endpoints := recordedNode(t, c.answer)
		a, err := cosmos.New(nil, chainID, endpoints)
		require.NoError(t, err)
		sdk, err := a.UsesSDK(t.Context())
		require.Equal(t, c.fails, err != nil, "%s: %v", name, err)
		require.Equal(t, c.sdk, sdk, name)
	}
}

func TestAnUnknownApplicationIsNeitherQueriedNorChanged(t *testing.T) {
	t.Parallel()
	chainID, endpoints := recordedNode(t, `"error":{"code":-32603}`)
	spec := v1alpha1.ChainSpec{Adapter: "cometbft", ChainID: chainID, Options: cometbft.ConsensusOnlyOptions()}
	a, err := adapters.New(spec, endpoints)
	require.NoError(t, err)
	require.NoError(t, a.Check(t.Context(), nil))
	require.NotImplements(t, (*chain.DowntimeLimiter)(nil), a)
	require.NotImplements(t, (*chain.UpgradePlanReporter)(nil), a)
	_, err = a.Stake(t.Context(), chain.StakeRequest{})
	require.Equal(t, fault.Refused, fault.CodeOf(err))
	require.Equal(t, fault.Refused, fault.CodeOf(adapters.RequireKnownApplication(spec, "resync")))
	for _, known := range []v1alpha1.ChainSpec{{Adapter: "cometbft"}, {Adapter: "cosmos", Options: spec.Options}} {
		require.NoError(t, adapters.RequireKnownApplication(known, "resync"))
	}
	spec.Options["validatorSet"] = "staking"
	_, err = adapters.New(spec, endpoints)
	require.ErrorContains(t, err, "application or consensus")
}
