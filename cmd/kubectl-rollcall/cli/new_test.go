package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

func newDevnet(t *testing.T, args ...string) (file, said string, err error) {
	t.Helper()
	return typed(t, append([]string{"new", "devnet", "--image=local.test/chain:dev", "--rollcall-image=local.test/rollcall:dev"}, args...)...)
}

func TestNewDevnetRefuses(t *testing.T) {
	t.Parallel()
	own := filepath.Join(t.TempDir(), "mine.yaml")
	require.NoError(t, os.WriteFile(own, []byte("{name: mine, binary: mined, options: {bech32Prefix: mine, denom: u}}"), 0o600))
	unnamed := filepath.Join(t.TempDir(), "unnamed.yaml")
	require.NoError(t, os.WriteFile(unnamed, []byte("{name: My Chain, binary: mined, options: {bech32Prefix: mine, denom: umine}}"), 0o600))
	const taken = `{"kind":"ValidatorNetworkList","apiVersion":"rollcall.dev/v1alpha1","items":[{"apiVersion":"rollcall.dev/v1alpha1","kind":"ValidatorNetwork",
		"metadata":{"name":"osmosis"},"spec":{"chain":{"chainID":"osmosis-devnet-1"}}}]}`
	for name, scene := range map[string]struct{ args, want string }{
		"an unknown chain":          {"--chain=osmosys", `unknown chain "osmosys": did you mean osmosis?; list the built-in chains with kubectl rollcall profile list, or use --profile FILE for a custom chain`},
		"no chain":                  {"", `--chain is required; choose a chain from kubectl rollcall profile list, or add --profile FILE`},
		"a chain that can't work":   {"--chain=cronos", "cronos: its accounts are EthAccounts, which `new devnet` cannot create yet; list the supported chains: kubectl rollcall profile list"},
		"a name that is no label":   {"--chain=osmosis --name=My_Net", `invalid name "My_Net": must consist of lowercase letters, digits and "-", with at most 63 characters; try my-net`},
		"a live network's id":       {"--chain=osmosis --chain-id=osmosis-1", "chain ID osmosis-1 belongs to a live network; a devnet needs its own ID; omit --chain-id, or use --chain-id osmosis-devnet-1"},
		"another live network's id": {"--chain=osmosis --chain-id=pocket", "chain ID pocket belongs to a live network; a devnet needs its own ID; omit --chain-id, or use --chain-id osmosis-devnet-1"},
		"an id that no chain takes": {"--chain=osmosis --chain-id=a/b", `invalid chain ID "a/b": must consist of letters, digits, "-", "_" and ".", with at most 50 characters; use --chain-id osmosis-devnet-1`},
		"no validators":             {"--chain=osmosis --validators=0", "invalid number of validators 0: must be from 1 to 16, the number of accounts; use --accounts to raise the limit"},
		"more than accounts":        {"--chain=osmosis --validators=17", "invalid number of validators 17: must be from 1 to 16, the number of accounts; use --accounts to raise the limit"},
		"too many accounts":         {"--chain=osmosis --accounts=201", "invalid number of accounts 201: must be from 1 to 200"},
		"no time between blocks":    {"--chain=osmosis --block-time=0s", "invalid block time 0s: must be from 100ms to 1h"},
		"no image":                  {"--chain=osmosis --image=", "--image is required: specify an image that contains osmosisd; the chain publishes osmolabs/osmosis, with a tag for each version"},
		"an image that is none":     {"--chain=osmosis --image=a;b", `--image "a;b" is not a valid image name; use the form registry.example.com/chain:v1`},
		"no image of this build":    {"--chain=osmosis --rollcall-image=", "--rollcall-image is required: version dev has no published image; build the images with make dist and use the plugin from dist/, or add --rollcall-image NAME:TAG"},
		"an unknown part":           {"--chain=osmosis --part=half", `invalid --part "half": must be network or rollcall`},
		"a bad profile":             {"--profile=" + own, `chain options: denom "u" is not a denomination such as stake`},
		"a profile's bad name":      {"--name=mine --profile=" + unnamed, `invalid name "My Chain": must consist of lowercase letters, digits and "-", with at most 63 characters; try my-chain`},
		"two chains":                {"--chain=osmosis --profile=" + own, "a chain name and --profile cannot be used together; specify only one of them"},
		"a namespace in use": {"--chain=juno --name=osmosis " + cluster(t, map[string]string{"/apis/rollcall.dev/v1alpha1/namespaces/osmosis/validatornetworks": taken}),
			"namespace osmosis already has network osmosis of chain osmosis-devnet-1; choose another --name"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file, _, err := newDevnet(t, append([]string{nowhere(t)}, strings.Fields(scene.args)...)...)
			require.EqualError(t, err, scene.want)
			require.Equal(t, fault.Config, fault.CodeOf(err))
			require.Empty(t, file)
		})
	}
}

func TestNewDevnetSaysWhatIsNext(t *testing.T) {
	t.Parallel()
	file, said, err := newDevnet(t, nowhere(t), "--chain=noble", "--validators=2")
	require.NoError(t, err)
	said = regexp.MustCompile(`--kubeconfig \S+`).ReplaceAllString(said, "--kubeconfig PATH")
	require.Contains(t, file, "name: validator-15-keys")
	require.Equal(t, `2 validators: the chain halts if one validator is down; tolerating a failure requires at least 4 validators.
noble: the devnet may not start, because the chain's own scripts configure more than this profile does; its local network also sets owners and denominations in three more modules.
The manifest creates chain noble-devnet-1 with 2 validators. Next:
  kubectl apply -f FILE --kubeconfig PATH
  kubectl rollcall -n noble status -w --kubeconfig PATH
`, said)

	_, said, err = newDevnet(t, cluster(t, map[string]string{"/api": `{"kind":"APIVersions","versions":["v1"]}`, "/apis": `{"kind":"APIGroupList","groups":[]}`}), "--chain=juno")
	require.NoError(t, err)
	require.Contains(t, said, "Rollcall's CRDs are not installed. Run: kubectl rollcall new definitions | kubectl apply --server-side -f - --kubeconfig ")
	require.Contains(t, said, "Argo Workflows is not installed. Install it first, or add --without-argo.\n")

	network, _, err := newDevnet(t, nowhere(t), "--chain=juno", "--part=network")
	require.NoError(t, err)
	own, _, err := newDevnet(t, nowhere(t), "--chain=juno", "--part=rollcall")
	require.NoError(t, err)
	whole, _, err := newDevnet(t, nowhere(t), "--chain=juno")
	require.NoError(t, err)
	require.Equal(t, whole, network+"---\n"+own)
}
