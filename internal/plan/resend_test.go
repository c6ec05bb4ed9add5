package plan_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// synced lets every validator's node report the chain's height.
func (f facts) synced() facts {
	for i := range f.Validators {
		f.Validators[i].Node = &chain.Node{Height: f.Height, Peers: 1, Address: f.Validators[i].Identity.Address}
	}
	return f
}

func TestWhichTransactionsMayBeSentAgain(t *testing.T) {
	t.Parallel()
	power := running(1).Power.Total
	for name, c := range map[string]struct {
		facts   facts
		kind    v1alpha1.TxKind
		batch   roster.Ordinals
		refusal string
	}{
		"a stake":                      {running(5).spares(2).synced(), v1alpha1.TxStake, roster.Ordinals{5, 6}, ""},
		"a stake after a failure":      {running(5).spares(1).synced().silent(0), v1alpha1.TxStake, roster.Ordinals{5}, "staking validator-5"},
		"a stake with a margin left":   {running(7).spares(2).synced().silent(0), v1alpha1.TxStake, roster.Ordinals{7}, ""},
		"two stakes without it":        {running(7).spares(2).synced().silent(0), v1alpha1.TxStake, roster.Ordinals{7, 8}, "staking validator-8"},
		"one of which is in a block":   {running(7).add(7, chain.Bonded).add(8, chain.Unstaked).synced().silent(0), v1alpha1.TxStake, roster.Ordinals{7, 8}, "staking validator-8"},
		"a stake without a node":       {running(5).spares(1), v1alpha1.TxStake, roster.Ordinals{5}, "the node of validator-5 was not queried"},
		"an unstake":                   {running(5), v1alpha1.TxUnstake, roster.Ordinals{4}, ""},
		"an unstake after a failure":   {running(5).silent(0), v1alpha1.TxUnstake, roster.Ordinals{4}, "unstaking validator-4"},
		"an unstake of the failed one": {running(5).silent(4), v1alpha1.TxUnstake, roster.Ordinals{4}, ""},
		"a rotation":                   {running(4).serving(), v1alpha1.TxRotate, roster.Ordinals{3}, ""},
		"a rotation after a failure":   {running(4).serving().silent(0), v1alpha1.TxRotate, roster.Ordinals{3}, "validator-0 to sign"},
	} {
		err := plan.CheckResend(network(), c.facts.Census, c.kind, c.batch, power)
		if c.refusal == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, c.refusal, name)
		}
	}
}
