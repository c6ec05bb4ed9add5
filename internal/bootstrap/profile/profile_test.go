package profile

import (
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

func TestTheAdapterTakesEveryChainsOptions(t *testing.T) {
	t.Parallel()
	all, refused, err := All()
	require.NoError(t, err)
	require.NotEmpty(t, refused)
	seen := map[string]bool{}
	for _, p := range all {
		require.False(t, seen[p.Name], p.Name)
		seen[p.Name] = true
		require.NotEmpty(t, p.Binary, p.Name)
		require.NotEmpty(t, p.InitArgs, p.Name)
		require.Contains(t, []string{"likely", "open"}, p.DevnetStatus, p.Name)
		_, err := cosmos.New(p.Options, "devnet-1", []chain.Endpoint{"http://127.0.0.1:26657"})
		require.NoError(t, err, p.Name)
		text, err := yaml.Marshal(p)
		require.NoError(t, err)
		again, err := Parse(text, p.Name)
		require.NoError(t, err, p.Name)
		require.Equal(t, p, again, "what profile show prints is a profile")
	}
}

func TestChainsAreFoundByTheirName(t *testing.T) {
	t.Parallel()
	p, err := Find("osmosis")
	require.NoError(t, err)
	require.Equal(t, "osmosisd", p.Binary)
	require.Equal(t, map[string]string{"bech32Prefix": "osmo", "denom": "uosmo", "gasPrice": "0.1uosmo", "coinType": "118", "powerReduction": "1000000"}, p.Options)
	require.Equal(t, "osmosis", ChainWithBinary("osmosisd"))
	require.Equal(t, "osmosis", ChainWithLiveID("osmosis-1"))
	require.Empty(t, ChainWithBinary("bash"))
	require.Empty(t, ChainWithLiveID("osmosis-devnet-1"))

	const list = "; list the built-in chains with kubectl rollcall profile list, or use --profile FILE for a custom chain"
	for name, want := range map[string]string{
		"osmosys":  `unknown chain "osmosys": did you mean osmosis?` + list,
		"gaiad":    `unknown chain "gaiad": did you mean cosmoshub?` + list,
		"Juno":     `unknown chain "Juno": did you mean juno?` + list,
		"core-1":   `unknown chain "core-1": did you mean persistence?` + list,
		"bitcoin":  `unknown chain "bitcoin"` + list,
		"":         `unknown chain ""` + list,
		"injectve": `unknown chain "injectve": did you mean injective?` + list,
		"cronos":   "cronos: its accounts are EthAccounts, which `new devnet` cannot create yet; list the supported chains: kubectl rollcall profile list",
	} {
		_, err := Find(name)
		require.EqualError(t, err, want, name)
		require.Equal(t, fault.Config, fault.CodeOf(err))
	}
}

func TestAProfileOfOnesOwn(t *testing.T) {
	t.Parallel()
	p, err := Parse([]byte("{name: mine, binary: mined, options: {bech32Prefix: mine, denom: umine, coinType: \"60\"}}"), "mine.yaml")
	require.NoError(t, err)
	require.Equal(t, Profile{
		Name: "mine", Binary: "mined", InitArgs: []string{"init"}, KeyAlgorithm: "secp256k1", TimeoutCommit: "5s",
		Options: map[string]string{"bech32Prefix": "mine", "denom": "umine", "coinType": "60", "powerReduction": "1000000"},
	}, p)
	const example = "; print an example: kubectl rollcall profile show pocket"
	for text, want := range map[string]string{
		"{name: mine}": "mine.yaml: binary is missing" + example,
		"{name: mine, binary: mined, options: {bech32Prefix: mine}}": "mine.yaml: options.denom is missing" + example,
		"{nam: mine}": `mine.yaml is not a valid profile: error unmarshaling JSON: while decoding JSON: json: unknown field "nam"` + example,
	} {
		_, err := Parse([]byte(text), "mine.yaml")
		require.EqualError(t, err, want)
	}
}

func TestTheMistakesOfAPastedProfileAreNamed(t *testing.T) {
	t.Parallel()
	const head = "name: mine # a\u00a0comment\nbinary: mined\noptions:\n"
	const valid = head + "  bech32Prefix: mine\n  denom: umine\n"
	for text, want := range map[string]string{
		"```yaml\n" + valid + "```\n":       "line 1 is a Markdown code fence",
		head + "\tdenom: umine\n":           "line 4 is indented with a tab",
		head + "\u00a0\u00a0denom: umine\n": "line 4 has a no-break space",
		head + "  denom:\u00a0umine\n":      "line 4 has a no-break space",
		head + "  \u200bdenom: umine\n":     "line 4 has a zero-width space",
	} {
		_, err := Parse([]byte(text), "mine.yaml")
		require.ErrorContains(t, err, want)
		require.Equal(t, fault.Config, fault.CodeOf(err))
	}
	_, err := Parse([]byte(valid+"notes: [5\u00a0s blocks]\n"), "mine.yaml")
	require.NoError(t, err)
}
