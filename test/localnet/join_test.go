//go:build chain

package localnet_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/gobuild"
	"github.com/rollcall-dev/rollcall/test/kubetest"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

// The nodes of the network: two validators, one that keeps snapshots, and one that joins.
const keeper, newcomer = 2, 3

// A node that `new node` describes gets the chain's state from its peers, follows, and is
// staked. The file's own command is what runs.
func TestJoiningByTheFileOfNewNode(t *testing.T) {
	t.Parallel()
	n := localnet.Start(t, localnet.Options{Genesis: 2, Accounts: 4})
	n.Configure(keeper, "app.toml", "state-sync.snapshot-interval = 5\nstate-sync.snapshot-keep-recent = 0")
	n.StartNode(keeper)
	published := httptest.NewServer(http.FileServer(http.Dir(filepath.Join(n.Node(0).Home, "config"))))
	t.Cleanup(published.Close)
	profile := profileOf(t)
	said, err := plugin(t, "profile", "check", "--profile="+profile, "--node="+n.RPC(0))
	require.NoError(t, err, said)
	for _, row := range []string{`denom +stake +stake`, `powerReduction +1000000 +1000000`, `operatorKey +secp256k1 +secp256k1`, `transaction index +- +on`, `binary +demo-chain +demo-chain`} {
		require.Regexp(t, row, said)
	}

	newNode := func(change ...string) (string, error) {
		return plugin(t, append([]string{
			"new", "node", "--part=network", "--profile=" + profile, "--image=x", "--rollcall-image=local.test/rollcall:dev", "--join=" + n.ChainID,
			"--genesis=" + published.URL + "/genesis.json", "--rpc=" + n.RPC(0) + "," + n.RPC(keeper),
		}, change...)...)
	}
	n.WaitSynced(keeper)
	forked := fork(t, n.RPC(1))
	config := filepath.Join(n.Node(0).Home, "config")
	genesis, err := os.ReadFile(filepath.Join(config, "genesis.json"))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(config, "draft.json"), bytes.Replace(genesis, []byte(`"60s"`), []byte(`"61s"`), 1), 0o600))
	for want, change := range map[string]string{
		"disagree about block 1: ": "--rpc=" + n.RPC(0) + "," + forked,
		"got 1 distinct RPC nodes, but joining a chain requires two that agree": "--rpc=" + n.RPC(0) + "," + strings.Replace(n.RPC(0), "http", "tcp", 1),
		"is a node of chain " + n.ChainID + ", not of other-1":                  "--join=other-1",
		"differs from the genesis of the RPC nodes in app_state.":               "--genesis=" + published.URL + "/draft.json",
		"connection refused":                                        "--rpc=" + n.RPC(0) + "," + n.RPC(newcomer),
		"the file is not valid JSON":                                "--genesis=" + published.URL + "/config.toml",
		"the file is an RPC response":                               "--genesis=" + n.RPC(0) + "/genesis",
		"HTTP status 404 Not Found":                                 "--genesis=" + published.URL + "/genesis",
		`stake amount "5uatom" has the denomination uatom`:          "--stake=5uatom",
		"is not an HTTP or HTTPS URL":                               "--genesis=",
		"the file is a web page; specify the URL of the raw file; ": "--genesis=" + published.URL + "/",
	} {
		file, err := newNode(change)
		require.ErrorContains(t, err, want)
		require.Equal(t, fault.Config, fault.CodeOf(err), want)
		require.Empty(t, file)
	}

	file, err := newNode()
	require.NoError(t, err)
	n.Eventually("a snapshot is there", func(context.Context) error {
		if found, _ := filepath.Glob(filepath.Join(n.Node(keeper).Home, "data", "snapshots", "*", "*", "0")); len(found) == 0 {
			return errors.New("none yet")
		}
		return nil
	})
	start := podOf(t, n, file)
	start()
	n.WaitSynced(newcomer)
	joined, err := comet.New().Status(t.Context(), chain.Endpoint(n.RPC(newcomer)))
	require.NoError(t, err)
	require.Greater(t, joined.Earliest, int64(1), "it has no block from before the snapshot")

	a, err := cosmos.New(nil, n.ChainID, []chain.Endpoint{chain.Endpoint(n.RPC(newcomer))})
	require.NoError(t, err)
	staked, err := a.Stake(t.Context(), chain.StakeRequest{Keys: n.Validator(newcomer), Moniker: "newcomer", Amount: "10000000stake"})
	require.NoError(t, err)
	requireSigns(t, n, newcomer, staked.Effective)

	n.StopNode(newcomer, syscall.SIGTERM)
	published.Close() // the volume has all that it takes by now
	start()
	n.WaitSynced(newcomer)
	requireSigns(t, n, newcomer, n.Height(0))
}

func TestJoiningBySnapshotOfAnotherNode(t *testing.T) {
	t.Parallel()
	n := localnet.Start(t, localnet.Options{Genesis: 2, Accounts: 4})
	n.StartNode(keeper)
	n.WaitSynced(keeper)
	n.StopNode(keeper, syscall.SIGTERM)
	home := n.Node(keeper).Home
	archive := filepath.Join(t.TempDir(), "snapshot.tar.gz")
	out, err := exec.CommandContext(t.Context(), "tar", "-C", home, "-czf", archive, "data").CombinedOutput()
	require.NoError(t, err, string(out))
	files := map[string]string{"/genesis.json": filepath.Join(home, "config", "genesis.json"), "/snapshot.tar.gz": archive}
	published := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, files[r.URL.Path]) }))
	t.Cleanup(published.Close)

	file, err := plugin(t, "new", "node", "--part=network", "--profile="+profileOf(t), "--image=x", "--rollcall-image=local.test/rollcall:dev", "--join="+n.ChainID,
		"--genesis="+published.URL+"/genesis.json", "--rpc="+n.RPC(0)+","+n.RPC(1), "--snapshot="+published.URL+"/snapshot.tar.gz")
	require.NoError(t, err)
	podOf(t, n, file)()
	n.WaitSynced(newcomer)
	log, err := os.ReadFile(n.LogPath(newcomer))
	require.NoError(t, err)
	require.Contains(t, string(log), `"msg":"downloading the snapshot"`)
	joined, err := comet.New().Status(t.Context(), chain.Endpoint(n.RPC(newcomer)))
	require.NoError(t, err)
	require.EqualValues(t, 1, joined.Earliest, "a node that used state sync would lack the first block")
}

// plugin runs a command line of the plugin, with a cluster that knows nothing.
func plugin(t *testing.T, args ...string) (string, error) {
	t.Helper()
	s := httptest.NewServer(http.NotFoundHandler())
	defer s.Close()
	var out bytes.Buffer
	root := cli.Command()
	root.SetOut(&out)
	root.SetErr(io.Discard)
	root.SetArgs(append(args, "--kubeconfig="+os.DevNull, "--server="+s.URL))
	err := root.ExecuteContext(t.Context())
	return out.String(), err
}

// profileOf writes a profile of the demo chain.
func profileOf(t *testing.T) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "profile.yaml")
	require.NoError(t, os.WriteFile(path, []byte("{name: demo, binary: demo-chain, options: {bech32Prefix: cosmos, denom: stake}}"), 0o600))
	return path
}

// fork stands before a node and tells another hash of each block than the node does.
func fork(t *testing.T, rpc string) string {
	t.Helper()
	to, err := url.Parse(rpc)
	require.NoError(t, err)
	proxy := httputil.NewSingleHostReverseProxy(to)
	proxy.ModifyResponse = func(r *http.Response) error {
		var answer map[string]any
		err := json.NewDecoder(r.Body).Decode(&answer)
		result, _ := answer["result"].(map[string]any)
		if header, ok := result["signed_header"].(map[string]any); ok {
			header["commit"].(map[string]any)["block_id"].(map[string]any)["hash"] = strings.Repeat("AB", 32)
		}
		text, failed := json.Marshal(answer)
		r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(text)), int64(len(text))
		r.Header.Del("Content-Length")
		return errors.Join(err, failed)
	}
	s := httptest.NewServer(proxy)
	t.Cleanup(s.Close)
	return s.URL
}

// podOf makes the newcomer's folders as its pod has them, and returns what starts it by the
// file's command and settings. What differs is where folders are, and that many nodes share
// this machine.
func podOf(t *testing.T, n *localnet.Network, file string) (start func()) {
	t.Helper()
	byKind := map[string]any{}
	for _, o := range kubetest.Decode(t, []byte(file)) {
		byKind[o.GetKind()] = o
	}
	set, settings := kubetest.As[appsv1.StatefulSet](t, byKind["StatefulSet"]), kubetest.As[corev1.ConfigMap](t, byKind["ConfigMap"])
	dir, ip := t.TempDir(), n.Node(newcomer).IP
	put := func(folder, name, text string) {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, folder), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, folder, name), []byte(text), 0o600))
	}
	settings.Data["config.toml"] += "statesync.discovery_time = \"5s\"\n" // its least
	for name, text := range settings.Data {
		put("settings", name, strings.ReplaceAll(text, "0.0.0.0", ip))
	}
	put("genesis", "persistent_peers", "\n")
	put("genesis", "later_peers", "\n")
	put("secrets", "priv_validator_key.json", string(n.Keys(newcomer).PrivValidatorKey))
	put("secrets", "node_key.json", string(n.Keys(newcomer).NodeKey))

	program, err := gobuild.Build(t.Context(), gobuild.Own("cmd/rollcall-node"))
	require.NoError(t, err)
	command := set.Spec.Template.Spec.Containers[0].Command
	require.NoError(t, os.Symlink(n.ChainBinary(), filepath.Join(dir, command[slices.Index(command, "--")+1])))
	require.Equal(t, []string{"/rollcall/rollcall-node", "run"}, command[:2])
	args := slices.Concat(command[1:2], []string{
		"--home=" + dir + "/home", "--memory=" + dir + "/memory", "--secrets=" + dir + "/secrets", "--genesis=" + dir + "/genesis", "--settings=" + dir + "/settings", "--ready=" + ip + ":26670", "--listen=" + ip,
	}, command[2:])
	return func() {
		n.StartProgram(newcomer, []string{"PATH=" + dir, "POD_NAME=validator-3", "POD_IP=" + ip}, program, args...)
	}
}
