//go:build chain && long

package localnet_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/test/daemons"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

// setOption replaces or adds a line of a node's settings.
func setOption(t *testing.T, n *localnet.Network, node int, file, key, value string) {
	t.Helper()
	path := filepath.Join(n.Node(node).Home, "settings", file)
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	text = regexp.MustCompile(`(?m)^`+regexp.QuoteMeta(key)+` = .*\n`).ReplaceAll(text, nil)
	require.NoError(t, os.WriteFile(path, fmt.Appendf(text, "%s = %s\n", key, value), 0o600))
}

func restart(n *localnet.Network, nodes ...int) {
	for _, i := range nodes {
		n.StopNode(i, syscall.SIGTERM)
	}
	for _, i := range nodes {
		n.StartNode(i)
	}
}

// distant returns an address of a node's RPC with the latency of a public endpoint.
func distant(t *testing.T, rpc string) string {
	t.Helper()
	to, err := url.Parse(rpc)
	require.NoError(t, err)
	proxy := httputil.NewSingleHostReverseProxy(to)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(100 * time.Millisecond)
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(s.Close)
	return s.URL
}

func TestProductionSnapshotThatIsThousandsOfBlocksOld(t *testing.T) {
	const snapshot, age = 400, 2400
	n := localnet.Start(t, localnet.Options{Genesis: 1, Accounts: 4})
	setOption(t, n, 0, "config.toml", "consensus.timeout_commit", `"0s"`)
	setOption(t, n, 0, "app.toml", "state-sync.snapshot-interval", fmt.Sprint(snapshot))
	restart(n, 0)
	n.WaitHeight(0, snapshot+100)
	setOption(t, n, 0, "app.toml", "state-sync.snapshot-interval", "1000000")
	restart(n, 0)
	for height := int64(2 * snapshot); height <= snapshot+age; height += snapshot {
		n.WaitHeight(0, height)
	}
	setOption(t, n, 0, "config.toml", "consensus.timeout_commit", `"1s"`)
	restart(n, 0)
	setOption(t, n, keeper, "app.toml", "state-sync.snapshot-interval", "1000000")
	n.StartNode(keeper)
	n.WaitSynced(keeper)

	published := httptest.NewServer(http.FileServer(http.Dir(filepath.Join(n.Node(0).Home, "config"))))
	t.Cleanup(published.Close)
	file, err := plugin(t, "new", "node", "--part=network", "--profile="+profileOf(t), "--image=x", "--rollcall-image=local.test/rollcall:dev",
		"--join="+n.ChainID, "--genesis="+published.URL+"/genesis.json", "--rpc="+distant(t, n.RPC(0))+","+distant(t, n.RPC(keeper)))
	require.NoError(t, err)
	podOf(t, n, file)()
	n.WaitHeight(newcomer, snapshot+10)
	joined, err := comet.New().Status(t.Context(), chain.Endpoint(n.RPC(newcomer)))
	require.NoError(t, err)
	require.EqualValues(t, snapshot+1, joined.Earliest)
}

// libp2pID encodes a node's key as the specification of libp2p's peer IDs describes.
func libp2pID(t *testing.T, nodeKey []byte) string {
	t.Helper()
	var file struct {
		Key struct{ Value []byte } `json:"priv_key"`
	}
	require.NoError(t, json.Unmarshal(nodeKey, &file))
	const digits = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"
	rest, digit := new(big.Int).SetBytes(append([]byte{0x24, 0x08, 0x01, 0x12, 0x20}, file.Key.Value[32:]...)), new(big.Int)
	var id []byte
	for rest.Sign() > 0 {
		rest.DivMod(rest, big.NewInt(int64(len(digits))), digit)
		id = append(id, digits[digit.Int64()])
	}
	slices.Reverse(id)
	return "1" + string(id)
}

func TestProductionPeersOverLibp2p(t *testing.T) {
	daemon, err := daemons.Find("demo-chain") // on CometBFT 0.40
	require.NoError(t, err)
	binary, err := daemon.Binary(t.Context())
	require.NoError(t, err)
	n := localnet.Start(t, localnet.Options{Genesis: 2, Daemon: &localnet.Daemon{Path: binary, Prefix: "cosmos", Denom: "stake"}})
	for i := range 2 {
		n.Configure(i, "config.toml", fmt.Sprintf(`p2p.libp2p.enabled = true
p2p.libp2p.bootstrap_peers = [{host = "%s:26656", id = %q, persistent = true}]`, n.Node(1-i).IP, libp2pID(t, n.Keys(1-i).NodeKey)))
	}
	restart(n, 0, 1)

	var links [2]chain.PeerConnections
	for i := range links {
		n.Eventually("a peer", func(ctx context.Context) (err error) {
			if links[i], err = comet.New().Links(ctx, chain.Endpoint(n.RPC(i))); len(links[i].Peers) == 0 {
				return errors.Join(err, errors.New("the node has no peer"))
			}
			return err
		})
	}
	var reported json.RawMessage
	require.NoError(t, n.View(0).RPC(t.Context(), "net_info", nil, &reported))
	require.Contains(t, string(reported), libp2pID(t, n.Keys(1).NodeKey))
	require.Equal(t, links[1].ID, links[0].Peers[0].ID)
	require.Equal(t, links[0].ID, links[1].Peers[0].ID)
}
