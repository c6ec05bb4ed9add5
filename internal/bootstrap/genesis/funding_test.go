package genesis

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/decred/dcrd/bech32"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
)

func testAccount(t *testing.T, prefix string) string {
	t.Helper()
	address, err := bech32.EncodeFromBase256(prefix, []byte("twenty bytes of test"))
	require.NoError(t, err)
	return address
}

func TestAFundedAccountIsInTheGenesis(t *testing.T) {
	t.Parallel()
	address := testAccount(t, "cosmos")
	fundings, err := ParseFundings([]string{" " + strings.ToUpper(address) + " = 0100umine, 5atom"}, "cosmos")
	require.NoError(t, err)
	require.Equal(t, address+"=100umine,5atom", fundings[0].String())

	adapter, err := cosmos.New(nil, "x-1", []chain.Endpoint{"http://validator-0.invalid"}) // Make sends no request
	require.NoError(t, err)
	text, err := Build([]byte(defaults), Network{Chain: adapter, Denom: "umine", UserAccounts: fundings})
	require.NoError(t, err)
	var made struct {
		State struct {
			Bank struct{ Balances []Funding }
		} `json:"app_state"`
	}
	require.NoError(t, json.Unmarshal(text, &made))
	require.Contains(t, made.State.Bank.Balances, Funding{Address: address, Coins: []Coin{{Denom: "atom", Amount: "5"}, {Denom: "umine", Amount: "100"}}})
}

func TestFundingsThatTheChainWouldReject(t *testing.T) {
	t.Parallel()
	address := testAccount(t, "cosmos")
	for want, entries := range map[string][]string{
		"lacks the amount":              {address},
		"is not an amount":              {address + "=1.5stake"},
		"must be above 0":               {address + "=0stake"},
		"below 2^255":                   {address + "=" + strings.Repeat("9", 80) + "stake"},
		"stake is listed twice":         {address + "=1stake,2stake"},
		"separate its coins":            {address + "=1stake", address + "=1atom"},
		"check it for typing errors":    {address[:len(address)-1] + "=1stake"},
		"the same bytes are " + address: {testAccount(t, "osmo") + "=1stake"},
		"must be in Bech32":             {"some secret words=1stake"},
	} {
		_, err := ParseFundings(entries, "cosmos")
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "secret")
	}
}
