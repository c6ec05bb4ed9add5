package genesis

import (
	"crypto/rand"
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// sdkDefaults has the shape of the genesis that "init" writes with SDK 0.50 and later.
const sdkDefaults = `{"chain_id": "x-1",
	"consensus": {"params": {"block": {"max_bytes": "22020096", "max_gas": "-1"}}},
	"app_state": {
		"auth": {"accounts": []}, "bank": {"balances": [], "supply": [], "params": {"default_send_enabled": true}},
		"consensus": null, "upgrade": {}, "genutil": {"gen_txs": []},
		"gov": {"voting_params": null, "params": {"quorum": "0.334", "min_deposit": [{"denom": "stake", "amount": "10"}]}},
		"fees": {"limit": null, "tiers": [], "prices": {}},
		"staking": {"params": {"bond_denom": "stake", "unbonding_time": "1814400s", "max_validators": 100}}}}`

// buildWith returns the genesis of one account with the settings of a genesis.yaml.
func buildWith(t *testing.T, defaults, settings string) (map[string]any, error) {
	t.Helper()
	adapter, err := cosmos.New(map[string]string{"bech32Prefix": "cosmos", "denom": "stake"}, "x-1", []chain.Endpoint{"http://validator-0"})
	require.NoError(t, err)
	made, err := NewKeys(rand.Reader)
	require.NoError(t, err)
	loaded, err := keys.Load(made, "Secret x", 0, keys.Entries{Consensus: ConsensusEntry, Operator: OperatorEntry})
	require.NoError(t, err)
	validator, err := NewValidator(adapter, "validator-0", loaded, made[NodeEntry])
	require.NoError(t, err)
	parsed, err := ParseSettings([]byte(settings))
	if err != nil {
		return nil, err
	}
	text, err := Build([]byte(defaults), Network{Chain: adapter, Denom: "stake", Validators: []Validator{validator}, Settings: parsed})
	if err != nil {
		return nil, err
	}
	built, err := Parse(text)
	require.NoError(t, err)
	return built.doc, nil
}

func TestEverySettingReachesTheGenesis(t *testing.T) {
	t.Parallel()
	for name, scene := range map[string]struct{ settings, path, want string }{
		"an outer app_state":    {"app_state: {staking: {params: {unbonding_time: 7s}}}", "app_state.staking.params.unbonding_time", `"7s"`},
		"consensus parameters":  {"consensus: {params: {block: {max_gas: 5000000}}}", "consensus.params.block.max_gas", `"5000000"`},
		"their earlier name":    {"consensus_params: {block: {max_gas: 5000000}}", "consensus.params.block.max_gas", `"5000000"`},
		"a long fraction":       {"gov: {params: {quorum: 0.333333333333333333}}", "app_state.gov.params.quorum", `"0.333333333333333333"`},
		"a small fraction":      {"gov: {params: {quorum: 0.0000001}}", "app_state.gov.params.quorum", `"0.0000001"`},
		"a number stays one":    {"staking: {params: {max_validators: 7}}", "app_state.staking.params.max_validators", `7`},
		"an amount in a list":   {"gov: {params: {min_deposit: [{denom: a, amount: 1234567890123456789012345}]}}", "app_state.gov.params.min_deposit", `[{"amount":"1234567890123456789012345","denom":"a"}]`},
		"a list without a type": {"fees: {tiers: [{id: 1, rate: 0.5, fee: {amount: 5}}]}", "app_state.fees.tiers", `[{"fee":{"amount":"5"},"id":1,"rate":"0.5"}]`},
		"an empty map":          {"fees: {prices: {a: x, b: y}}", "app_state.fees.prices", `{"a":"x","b":"y"}`},
		"no for false":          {"bank: {params: {default_send_enabled: no}}", "app_state.bank.params.default_send_enabled", `false`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			built, err := buildWith(t, sdkDefaults, scene.settings)
			require.NoError(t, err)
			got, err := json.Marshal(valueAt(built, scene.path))
			require.NoError(t, err)
			require.Equal(t, scene.want, string(got))
		})
	}
}

func TestConsensusParametersBeforeSDK050(t *testing.T) {
	t.Parallel()
	defaults := strings.Replace(sdkDefaults, `"consensus": {"params": {"block": {"max_bytes": "22020096", "max_gas": "-1"}}}`,
		`"consensus_params": {"block": {"max_gas": "-1"}}`, 1)
	built, err := buildWith(t, defaults, "consensus: {params: {block: {max_gas: 5000000}}}")
	require.NoError(t, err)
	require.Equal(t, "5000000", valueAt(built, "consensus_params.block.max_gas"))
}

func TestGeneratedAccountsTakeNoNumberOfAListedAccount(t *testing.T) {
	t.Parallel()
	built, err := buildWith(t, sdkDefaults, "auth: {accounts: [{account_number: '0'}, {base_account: {account_number: 7}}]}")
	require.NoError(t, err)
	accounts, _ := valueAt(built, "app_state.auth.accounts").([]any)
	require.Len(t, accounts, 3)
	require.Equal(t, "8", valueAt(accounts[2], "account_number"))
}

func TestASettingWithoutEffectIsRefusedByName(t *testing.T) {
	t.Parallel()
	for settings, want := range map[string]string{
		"stakng: {params: {max_validators: 7}}":            "has no module stakng with settings; correct or remove that entry of genesis.yaml",
		"app_state: {stakng: {}}":                          "has no module stakng",
		"staking.params.max_validators: 7":                 "has no module staking.params.max_validators",
		"upgrade: {plan: v2}":                              "has no module upgrade with settings",
		"genesis_time: now":                                "available modules: auth, bank, consensus, fees, genutil, gov, staking",
		"consensus: {params: {block: {max_gaz: 1}}}":       "the chain's genesis has no consensus.params.block.max_gaz",
		"staking: {}\n---\ngov: {}":                        "line 2: a second document begins",
		"staking: {}\napp_state: {staking: {}}":            "staking is set in two places",
		"gov: {voting_params: {voting_period: 5s}}":        "ignores gov.voting_params; move its fields to gov.params",
		"bank: {supply: [{denom: stake, amount: 5}]}":      "bank.supply cannot be set",
		"staking: {params: {bond_denom: uother}}":          "staking.params.bond_denom is uother, but the validators stake in stake",
		"staking: {params: {bond_denom: {denom: uother}}}": "but the validators stake in stake",
	} {
		t.Run(settings, func(t *testing.T) {
			t.Parallel()
			_, err := buildWith(t, sdkDefaults, settings)
			require.ErrorContains(t, err, want)
		})
	}
}
