package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// What only a chain can tell is in test/localnet.
func TestNewNodeRefuses(t *testing.T) {
	t.Parallel()
	page := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "<html>") }))
	t.Cleanup(page.Close)
	first, second := hangUp(t), hangUp(t)
	for name, scene := range map[string]struct {
		args []string
		want string
	}{
		"no chain id":      {[]string{"--join="}, "--join is required; add --join CHAIN-ID, or create a new chain with kubectl rollcall new devnet"},
		"no nodes":         {[]string{"--rpc="}, "--rpc: got 0 distinct RPC nodes, but joining a chain requires two that agree; specify two comma-separated RPC nodes run by different operators"},
		"an unknown chain": {[]string{"--chain=osmosys"}, `unknown chain "osmosys": did you mean osmosis?`},
		"no image":         {[]string{"--image="}, "--image is required: specify an image that contains osmosisd"},
		"nobody there":     {[]string{"--rpc=" + first + "/key," + second}, "query " + first + "/... for status: "},
		"a web page":       {[]string{"--rpc=" + page.URL + "," + second}, "check that the endpoint is the RPC port (usually 26657) of a CometBFT node"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file, _, err := typed(t, append([]string{
				"new", "node", nowhere(t), "--chain=osmosis", "--image=x", "--rollcall-image=local.test/rollcall:dev", "--join=osmosis-1", "--rpc=" + first + "," + second,
			}, scene.args...)...)
			require.ErrorContains(t, err, scene.want)
			require.Equal(t, fault.Config, fault.CodeOf(err))
			require.Empty(t, file)
		})
	}
}
