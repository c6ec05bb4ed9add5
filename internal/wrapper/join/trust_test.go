package join

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// node serves what a real node has said of block 8, as one at height 9 that has no more. change
// has pairs of old and new text.
func node(t *testing.T, change ...string) chain.Endpoint {
	t.Helper()
	edit := strings.NewReplacer(append(change, `"latest_block_height":"5"`, `"latest_block_height":"9"`, `"earliest_block_height":"1"`, `"earliest_block_height":"8"`)...)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var request struct{ Method string }
		_ = json.NewDecoder(r.Body).Decode(&request)
		raw, err := os.ReadFile("../../chain/comet/testdata/" + request.Method + ".json")
		if err != nil {
			http.Error(w, "not recorded", http.StatusNotFound)
			return
		}
		_, _ = io.WriteString(w, edit.Replace(string(raw)))
	}))
	t.Cleanup(s.Close)
	return chain.Endpoint(s.URL)
}

// other makes a node another one than the recorded one.
const own, other = "00326a3fb1aecf2d18025b0a231db406df37f8a3", "11326a3fb1aecf2d18025b0a231db406df37f8a3"

func TestABlockIsTrustedIfBothNodesHaveIt(t *testing.T) {
	t.Parallel()
	raw, err := os.ReadFile("../../chain/comet/testdata/commit.json")
	require.NoError(t, err)
	var recorded struct {
		Result struct {
			Header struct {
				Commit struct {
					Block struct{ Hash string } `json:"block_id"`
				} `json:"commit"`
			} `json:"signed_header"`
		} `json:"result"`
	}
	require.NoError(t, json.Unmarshal(raw, &recorded))
	hash := recorded.Result.Header.Commit.Block.Hash

	for name, scene := range map[string]struct {
		second chain.Endpoint
		code   fault.Code
		want   string
	}{
		"they agree":        {second: node(t, own, other)},
		"they disagree":     {node(t, own, other, hash, strings.Repeat("AB", 32)), fault.Config, "disagree about block 8: the first reports hash " + hash[:12] + "... and the second ABABABABABAB...; one of the nodes is on a fork or is dishonest"},
		"the same one":      {node(t), fault.Config, "are the same node, so they cannot confirm each other; specify two nodes run by different operators"},
		"of another chain":  {node(t, own, other, "recorded-1", "recorded-2"), fault.Config, "is a node of chain recorded-2, not of recorded-1"},
		"still catching up": {node(t, own, other, `"catching_up":false`, `"catching_up":true`), fault.Transient, "is still catching up, at height 9; specify another RPC node, or wait until the node is synced"},
		"far behind":        {node(t, own, other, `"latest_block_height":"5"`, `"latest_block_height":"5"`), fault.Transient, "no block in common: one node's blocks start at 8, and another node's end at 4"},
		"not there":         {"http://127.0.0.1:1", fault.Transient, "connection refused"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b, err := RPCNodes{ChainID: "recorded-1", Endpoints: []chain.Endpoint{node(t), scene.second}, Client: comet.New()}.FindTrustedBlock(t.Context())
			require.Equal(t, scene.code, fault.CodeOf(err))
			if scene.want != "" {
				require.ErrorContains(t, err, scene.want)
				return
			}
			require.NoError(t, err)
			require.Equal(t, TrustedBlock{Height: 8, Hash: hash}, b)
		})
	}
}

func TestTheTrustedBlockIsOlderThanTheSnapshotsOfAFastChain(t *testing.T) {
	t.Parallel()
	fast := []string{
		`"latest_block_height":"5"`, `"latest_block_height":"100009"`, `"height":"8"`, `"height":"10008"`,
		`"time":"`, `"time":"` + time.Now().UTC().Format(time.RFC3339) + `","recorded":"`,
	}
	endpoints := []chain.Endpoint{node(t, fast...), node(t, append(fast, own, other)...)}
	b, err := RPCNodes{ChainID: "recorded-1", Endpoints: endpoints, Client: comet.New()}.FindTrustedBlock(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 10008, b.Height)
}

func TestPeersOfBothNodesAreThereOnce(t *testing.T) {
	t.Parallel()
	all := RPCNodes{Endpoints: []chain.Endpoint{node(t), "http://127.0.0.1:1", node(t, own, other)}, Client: comet.New()}.Peers(t.Context())
	require.Len(t, all, 4, "%s", all) // each tells three: itself and two of the same
	require.Contains(t, all, own+"@127.58.216.1:26656")
	require.Contains(t, all, other+"@127.58.216.1:26656")
}

func TestEndpoints(t *testing.T) {
	t.Parallel()
	all, err := ParseEndpoints("https://rpc.example.com/key/, http://10.0.0.7:26657,tcp://node")
	require.NoError(t, err)
	require.Equal(t, []chain.Endpoint{"https://rpc.example.com:443/key", "http://10.0.0.7:26657", "http://node:80"}, all)
	for list, want := range map[string]string{
		"":                      "got 0 distinct RPC nodes, but joining a chain requires two that agree; specify two comma-separated RPC nodes run by different operators",
		"http://a,http://a/":    "got 1 distinct RPC nodes",
		"http://a,node.example": "is not an HTTP URL",
	} {
		_, err := ParseEndpoints(list)
		require.ErrorContains(t, err, want)
		require.Equal(t, fault.Config, fault.CodeOf(err))
	}
}
