package cosmos

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWhatANodeTellsBesideTheOptions(t *testing.T) {
	t.Parallel()
	told := func(t *testing.T, change func(*fakeNode), options map[string]string, d ExpectedProperties) map[string]PropertyComparison {
		t.Helper()
		f := newFake(t)
		f.record.status, f.key = bondBonded, urlSecp256k1
		f.answers[pathAccountPrefix] = message(nil).addString(1, "cosmos")
		f.answers[pathNodeConfig] = message(nil).addString(1, "0.01stake")
		f.answers[pathNodeInfo] = message(nil).addMessage(2, message(nil).addString(1, "demo").addString(2, "demod").addString(3, "v1.2.3"))
		change(f)
		list, err := adapterWith(t, options, f).Compare(t.Context(), d)
		require.NoError(t, err)
		all := map[string]PropertyComparison{}
		for _, fact := range list {
			all[fact.Name] = fact
		}
		require.Len(t, all, 12)
		return all
	}

	all := told(t, func(*fakeNode) {}, map[string]string{"gasPrice": "0.02stake"}, ExpectedProperties{BinaryName: "demod", KeyTypes: []string{"secp256k1"}, BlockInterval: time.Minute})
	for _, want := range []PropertyComparison{
		{"bech32Prefix", "cosmos", "cosmos", false}, {"validatorPrefix", "cosmosvaloper", "cosmosvaloper", false}, {"consensusPrefix", "cosmosvalcons", "", false},
		{"denom", "stake", "stake", false}, {"powerReduction", "1000000", "1000000", false}, {"commissionRate", "0.1", "at least 0", false},
		{"operatorKey", "secp256k1", "secp256k1", false}, {"gasPrice", "0.02stake", "0.01stake", false},
		{"time between blocks", "1m0s", "1ms", false}, {"transaction index", "", "", false}, {"binary", "demod", "demod", false}, {"version", "", "v1.2.3", false},
	} {
		require.Equal(t, want, all[want.Name])
	}

	for name, c := range map[string]struct {
		options map[string]string
		d       ExpectedProperties
		change  func(*fakeNode)
		says    string
	}{
		"bech32Prefix":   {map[string]string{"bech32Prefix": "osmo", "validatorPrefix": "cosmosvaloper"}, ExpectedProperties{}, nil, "bech32Prefix is cosmos, not osmo"},
		"denom":          {map[string]string{"denom": "uatom"}, ExpectedProperties{}, nil, "denom is stake, not uatom"},
		"powerReduction": {map[string]string{"powerReduction": "1"}, ExpectedProperties{}, nil, "powerReduction is 1000000, not 1"},
		"commissionRate": {nil, ExpectedProperties{}, func(f *fakeNode) {
			f.answers[pathStakingParams] = message(nil).addMessage(1, message(nil).addUint(2, 20).addString(5, "stake").addString(6, "150000000000000000"))
		}, "commissionRate is at least 0.15, not 0.1"},
		"operatorKey": {map[string]string{"operatorKey": "ethsecp256k1"}, ExpectedProperties{}, nil, "operatorKey is secp256k1, not ethsecp256k1"},
		"gasPrice":    {map[string]string{"gasPrice": "0.001stake"}, ExpectedProperties{}, nil, "gasPrice is 0.01stake, not 0.001stake"},
		"binary":      {nil, ExpectedProperties{BinaryName: "gaiad"}, nil, "binary is demod, not gaiad"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			all := told(t, func(f *fakeNode) {
				if c.change != nil {
					c.change(f)
				}
			}, c.options, c.d)
			require.True(t, all[name].Differs)
			require.Equal(t, c.says, DescribeMismatches([]PropertyComparison{all["version"], all[name]}))
		})
	}
}
