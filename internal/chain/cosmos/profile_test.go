package cosmos

import (
	"math/big"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

func TestAProfileFollowsTheRulesOfTheChain(t *testing.T) {
	a, err := New(nil, "test-1", []chain.Endpoint{"http://node"})
	require.NoError(t, err)
	rules := stakingModuleParams{minCommission: big.NewRat(5, 100)}
	s, err := a.withProfile("name", chain.ValidatorProfile{CommissionRate: "0.05", Website: "https://example.com"}, rules)
	require.NoError(t, err)
	require.Equal(t, "0.05", rateText(s.commission.rate))
	require.Equal(t, "0.2", rateText(s.commission.maxRate), "the option's default")

	for cause, profile := range map[string]chain.ValidatorProfile{
		"below the chain's minimum 0.05":       {CommissionRate: "0.01"},
		"commissionRate 0.3 is above":          {CommissionRate: "0.3"},
		"commissionMaxChangeRate 0.3 is above": {CommissionMaxChangeRate: "0.3"},
		`"5" is not a number from 0 to 1`:      {CommissionRate: "5"},
		`"5%" is not a number from 0 to 1`:     {CommissionRate: "5%"},
		"details has 282 bytes":                {Details: strings.Repeat("ü", 141)},
	} {
		_, err := a.withProfile("name", profile, rules)
		require.ErrorContains(t, err, cause)
		require.Equal(t, fault.Config, fault.CodeOf(err))
	}
}
