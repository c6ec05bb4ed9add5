package cosmos

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWhatANodeTellsBesideTheOptions(t *testing.T) {
	t.Parallel()
	told := func(t *testing.T, change func(*fakeNode), options map[string]string, d Described) map[string]Fact {
		t.Helper()
		f := newFake(t)
		f.record.status, f.key = bondBonded, urlSecp256k1
		f.answers[pathAccountPrefix] = message(nil).str(1, "cosmos")
		f.answers[pathNodeConfig] = message(nil).str(1, "0.01stake")
		f.answers[pathNodeInfo] = message(nil).embed(2, message(nil).str(1, "demo").str(2, "demod").str(3, "v1.2.3"))
		change(f)
		list, err := adapterWith(t, options, f).Compare(t.Context(), d)
		require.NoError(t, err)
		all := map[string]Fact{}
		for _, fact := range list {
			all[fact.Name] = fact
		}
		require.Len(t, all, 12)
		return all
	}

	all := told(t, func(*fakeNode) {}, map[string]string{"gasPrice": "0.02stake"}, Described{Program: "demod", Keys: []string{"secp256k1"}, Pause: time.Minute})
	for _, want := range []Fact{
		{"bech32Prefix", "cosmos", "cosmos", false}, {"validatorPrefix", "cosmosvaloper", "cosmosvaloper", false}, {"consensusPrefix", "cosmosvalcons", "", false},
		{"denom", "stake", "stake", false}, {"powerReduction", "1000000", "1000000", false}, {"commissionRate", "0.1", "at least 0", false},
		{"operatorKey", "secp256k1", "secp256k1", false}, {"gasPrice", "0.02stake", "0.01stake", false},
		{"time between blocks", "1m0s", "1ms", false}, {"transaction index", "", "", false}, {"binary", "demod", "demod", false}, {"version", "", "v1.2.3", false},
	} {
		require.Equal(t, want, all[want.Name])
	}

	for name, c := range map[string]struct {
		options map[string]string
		d       Described
		change  func(*fakeNode)
		says    string
	}{
		"bech32Prefix":   {map[string]string{"bech32Prefix": "osmo", "validatorPrefix": "cosmosvaloper"}, Described{}, nil, "bech32Prefix is cosmos, not osmo"},
		"denom":          {map[string]string{"denom": "uatom"}, Described{}, nil, "denom is stake, not uatom"},
		"powerReduction": {map[string]string{"powerReduction": "1"}, Described{}, nil, "powerReduction is 1000000, not 1"},
		"commissionRate": {nil, Described{}, func(f *fakeNode) {
			f.answers[pathParams] = message(nil).embed(1, message(nil).uint(2, 20).str(5, "stake").str(6, "150000000000000000"))
		}, "commissionRate is at least 0.15, not 0.1"},
		"operatorKey": {map[string]string{"operatorKey": "ethsecp256k1"}, Described{}, nil, "operatorKey is secp256k1, not ethsecp256k1"},
		"gasPrice":    {map[string]string{"gasPrice": "0.001stake"}, Described{}, nil, "gasPrice is 0.01stake, not 0.001stake"},
		"binary":      {nil, Described{Program: "gaiad"}, nil, "binary is demod, not gaiad"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			all := told(t, func(f *fakeNode) {
				if c.change != nil {
					c.change(f)
				}
			}, c.options, c.d)
			require.True(t, all[name].Differs)
			require.Equal(t, c.says, Mismatches([]Fact{all["version"], all[name]}))
		})
	}
}
