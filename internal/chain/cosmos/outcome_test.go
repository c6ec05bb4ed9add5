package cosmos

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

func TestAnotherProcessLearnsTheOutcome(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	var sent chain.InFlightTx
	r, err := unstake(t, adapterFor(t, f), func(o *chain.Origin) {
		o.RecordTx = func(_ context.Context, tx chain.InFlightTx) error {
			sent = tx
			return nil
		}
	})
	require.NoError(t, err)
	require.Equal(t, r.Hash, sent.Hash)
	require.EqualValues(t, 7, sent.Sequence)
	require.True(t, sent.Expires)
	require.Less(t, sent.From, r.Height)

	other := r.Hash[1:] + "0"
	for want, all := range map[chain.TxState][]chain.InFlightTx{
		chain.TxIncluded:     {sent},
		chain.TxSequenceUsed: {{Hash: other, Account: sent.Account, Sequence: 7, Until: 1000}},
		chain.TxExpired:      {{Hash: other, Account: sent.Account, Sequence: 8, Until: 5, Expires: true}},
		chain.TxPending: {
			{Hash: other, Account: sent.Account, Sequence: 8, Until: 1000, Expires: true},
			{Hash: other, Account: sent.Account, Sequence: 8, Until: 5},
		},
	} {
		for _, tx := range all {
			o, err := adapterFor(t, f).Outcome(t.Context(), tx)
			require.NoError(t, err)
			require.Equal(t, want, o.State)
			require.GreaterOrEqual(t, o.Height, r.Height)
		}
	}
}
