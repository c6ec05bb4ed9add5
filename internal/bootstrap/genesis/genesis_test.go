package genesis

import (
	"crypto/rand"
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

const defaults = `{
	"chain_id": "x-1", "initial_height": 1, "app_hash": null,
	"app_state": {
		"auth": {"params": {"max_memo_characters": "256"}, "accounts": []},
		"bank": {"balances": [], "supply": [{"denom": "stake", "amount": "0"}], "denom_metadata": []},
		"crisis": {"constant_fee": {"denom": "stake", "amount": "123456789012345678901234567890"}},
		"genutil": {"gen_txs": []},
		"staking": {"params": {"bond_denom": "other", "unbonding_time": "1814400s", "max_validators": 100, "min_commission_rate": "0.050000000000000000", "historical": "5"}}
	}
}`

func read(t *testing.T) *Genesis {
	t.Helper()
	g, err := Parse([]byte(defaults))
	require.NoError(t, err)
	return g
}

func TestAGenesisOfTheChainsOwn(t *testing.T) {
	t.Parallel()
	g := read(t)
	require.Equal(t, "x-1", g.ChainID())
	require.Equal(t, "0.050000000000000000", g.MinCommission())
	require.NoError(t, g.SetBondDenom("umine"))
	err := g.Merge(map[string]any{
		"staking": map[string]any{"params": map[string]any{"unbonding_time": "60s", "max_validators": json.Number("20"), "historical": json.Number("7")}},
		"bank":    map[string]any{"denom_metadata": []any{map[string]any{"base": "umine"}}},
	})
	require.NoError(t, err)
	require.NoError(t, g.AddAccount("mine1b", []Coin{{"umine", "5"}, {"uextra", "6"}}))
	require.NoError(t, g.AddAccount("mine1a", []Coin{{"umine", "5"}}))
	require.NoError(t, g.AddGenTx(json.RawMessage(`{"body": 1}`)))
	text, err := g.Encode()
	require.NoError(t, err)
	require.JSONEq(t, `{
		"chain_id": "x-1", "initial_height": 1, "app_hash": null,
		"app_state": {
			"auth": {"params": {"max_memo_characters": "256"}, "accounts": [
				{"@type": "/cosmos.auth.v1beta1.BaseAccount", "address": "mine1b", "pub_key": null, "account_number": "0", "sequence": "0"},
				{"@type": "/cosmos.auth.v1beta1.BaseAccount", "address": "mine1a", "pub_key": null, "account_number": "1", "sequence": "0"}
			]},
			"bank": {"supply": [], "denom_metadata": [{"base": "umine"}], "balances": [
				{"address": "mine1b", "coins": [{"denom": "uextra", "amount": "6"}, {"denom": "umine", "amount": "5"}]},
				{"address": "mine1a", "coins": [{"denom": "umine", "amount": "5"}]}
			]},
			"crisis": {"constant_fee": {"denom": "umine", "amount": "123456789012345678901234567890"}},
			"genutil": {"gen_txs": [{"body": 1}]},
			"staking": {"params": {"bond_denom": "umine", "unbonding_time": "60s", "max_validators": 20, "min_commission_rate": "0.050000000000000000", "historical": "7"}}
		}
	}`, string(text))
}

func TestWhatAChainDoesNotHave(t *testing.T) {
	t.Parallel()
	for want, settings := range map[string]map[string]any{
		"the chain's genesis has no staking.params.unbonding; available fields: bond_denom, historical, max_validators, min_commission_rate, unbonding_time": {
			"staking": map[string]any{"params": map[string]any{"unbonding": "60s"}}},
		"crisis.constant_fee in the chain's genesis is an object, not a single value; available fields: amount, denom": {"crisis": map[string]any{"constant_fee": "5stake"}},
	} {
		err := read(t).Merge(settings)
		require.EqualError(t, err, want)
		require.Equal(t, fault.Config, fault.CodeOf(err))
	}
	for text, want := range map[string]string{
		"{":                                   "the chain's default genesis is not valid JSON",
		"{}":                                  "has no app_state; a devnet requires a Cosmos SDK chain",
		`{"app_state":{"auth":{},"bank":{}}}`: "has no module staking; a devnet requires a chain that uses the Cosmos SDK's x/staking module",
	} {
		_, err := Parse([]byte(text))
		require.ErrorContains(t, err, want)
	}
}

func TestKeysAreAsRollcallAndCometBFTReadThem(t *testing.T) {
	t.Parallel()
	made, err := NewKeys(rand.Reader)
	require.NoError(t, err)
	v, err := keys.Load(made, "Secret x", 0, keys.Entries{Consensus: ConsensusEntry, Operator: OperatorEntry})
	require.NoError(t, err)
	require.NotEmpty(t, v.Operator)
	id, err := NodeID(made[NodeEntry])
	require.NoError(t, err)
	require.Regexp(t, "^[0-9a-f]{40}$", id)
	other, err := NewKeys(rand.Reader)
	require.NoError(t, err)
	for entry := range made {
		require.NotEqual(t, made[entry], other[entry])
	}
	// A key of CometBFT's own, with the id that `comet show-node-id` gives it.
	id, err = NodeID([]byte(`{"priv_key":{"type":"tendermint/PrivKeyEd25519","value":"djxYYEC8hY1JccXHW1lRM0udU15cZt2l1A5EkpnhBsR9apnD+3lO1v4OC7jhlxDltiOnSVMZnFXk2drn0OuW9w=="}}`))
	require.NoError(t, err)
	require.Equal(t, "4ff6fb5da13c38696eab4a696a3251470f40f81f", id)
	_, err = NodeID([]byte(`{"priv_key":{"type":"tendermint/PrivKeyEd25519","value":"aGVsbG8="}}`))
	require.EqualError(t, err, "not a CometBFT node key with an ed25519 key")
}
