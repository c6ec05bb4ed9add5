package localnet

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/test/gobuild"
)

// make makes the network, and for each node what its pod would find.
func (n *Network) make(o Options) {
	n.t.Helper()
	program, err := gobuild.Build(n.t.Context(), gobuild.Own("test/localnet/cmd/network"))
	require.NoError(n.t, err)
	var made struct {
		Items []json.RawMessage // a Secret for each, and the ConfigMap
	}
	options, err := json.Marshal(o.Daemon.Options)
	require.NoError(n.t, err)
	require.NoError(n.t, json.Unmarshal([]byte(n.run(program, "", "--options", string(options), "--key-type", o.Daemon.KeyType, "--app", o.App, "--program", n.program, "--prefix", o.Daemon.Prefix, "--denom", o.Daemon.Denom, "--genesis-fee", o.Daemon.GenesisFee,
		"--chain-id", o.ChainID, "--validators", strconv.Itoa(o.Genesis), "--accounts", strconv.Itoa(o.Accounts), "--max-validators", strconv.Itoa(o.MaxValidators),
		"--unbonding-time", o.UnbondingTime.String(), "--signed-blocks-window", strconv.Itoa(o.SignedBlocksWindow))), &made))
	require.Len(n.t, made.Items, o.Accounts+1)
	var public corev1.ConfigMap
	require.NoError(n.t, json.Unmarshal(made.Items[o.Accounts], &public))
	var summary struct {
		Nodes []Node `json:"nodes"`
	}
	require.NoError(n.t, json.Unmarshal([]byte(public.Data["network.json"]), &summary))
	peers := public.Data["persistent_peers"]
	for i, f := range summary.Nodes {
		f.Home, f.IP = filepath.Join(n.dir, f.Name), o.IPs[i]
		f.RPC, f.REST = "http://"+f.host()+":26657", "http://"+f.host()+":1317"
		n.facts = append(n.facts, f)
		env := append([]string{"POD_NAME=" + f.Name, "POD_IP=" + f.IP, n.userHome()}, o.Env...)
		n.nodes = append(n.nodes, &node{logPath: f.Home + ".log", env: env})
		peers = strings.Replace(peers, f.Name+".validator:", f.host()+":", 1)
		var secret corev1.Secret
		require.NoError(n.t, json.Unmarshal(made.Items[i], &secret))
		for name, content := range secret.Data {
			n.write(filepath.Join(f.Home, "config"), name, string(content))
		}
		for name, text := range n.settings(f, o) {
			n.write(filepath.Join(f.Home, "settings"), name, text)
		}
	}
	n.write(n.dir, "genesis.json", public.Data["genesis.json"])
	n.write(n.dir, "persistent_peers", peers)
}

// host is the node's address as it precedes a port.
func (f Node) host() string { return strings.TrimSuffix(net.JoinHostPort(f.IP, ""), ":") }

// settings are the demo's, with the addresses and the pace of this network.
func (n *Network) settings(f Node, o Options) map[string]string {
	n.t.Helper()
	root, err := gobuild.Checkout()
	require.NoError(n.t, err)
	raw, err := os.ReadFile(filepath.Join(root, "manifests", "components", "demo", "settings.yaml"))
	require.NoError(n.t, err)
	var demo corev1.ConfigMap
	require.NoError(n.t, yaml.UnmarshalStrict(raw, &demo))
	all := demo.Data
	for name, values := range map[string][]string{
		"config.toml": {`timeout_commit = "1s"`, fmt.Sprintf("timeout_commit = %q", max(o.BlockTime, 0))},
		"app.toml":    {`"0stake"`, fmt.Sprintf("%q", o.MinGasPrices), "0.0.0.0", f.host()},
	} {
		for i := 0; i < len(values); i += 2 {
			require.Contains(n.t, all[name], values[i])
		}
		all[name] = strings.NewReplacer(values...).Replace(all[name])
	}
	all["config.toml"] += "rpc.grpc_laddr = \"\"\n" // Celestia's nodes all want the same address for it
	all["client.toml"] = fmt.Sprintf("chain-id = %q\nkeyring-backend = \"test\"\noutput = \"json\"\nnode = \"tcp://%s:26657\"\n", o.ChainID, f.host())
	return all
}

// Configure sets values in a file of node i's settings, such as tx_index.indexer = "null" in
// config.toml. They count from its next start on.
func (n *Network) Configure(i int, file, values string) {
	n.t.Helper()
	dir := filepath.Join(n.facts[i].Home, "settings")
	others, err := os.ReadFile(filepath.Join(dir, file))
	require.NoError(n.t, err)
	n.write(dir, file, string(others)+values+"\n")
}

func (n *Network) write(dir, name, text string) {
	n.t.Helper()
	require.NoError(n.t, os.MkdirAll(dir, 0o700))
	require.NoError(n.t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
}
