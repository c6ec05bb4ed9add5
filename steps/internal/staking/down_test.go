package staking

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestAPlanDoesNotWaitForATransactionOnAChainThatIsDown(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*steptest.Fake){
		"halted": func(f *steptest.Fake) { f.LastBlock = steptest.LongPastHeight },
		"no node responds": func(f *steptest.Fake) {
			for _, v := range f.Validators {
				v.IsUnreachable = true
			}
		},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			change(f)
			network.EnsureRosterEntry(f.Network, 0).InFlight = &v1alpha1.InFlightTx{Kind: v1alpha1.TxRotate, Hash: "AB", Until: steptest.StartHeight + 20, Expires: true}
			s, began := f.Session(t), time.Now()
			require.NoError(t, AwaitInFlightUnlessHalted(t.Context(), s))
			require.Less(t, time.Since(began), 10*time.Second, "the run may be the remedy")
			require.NotNil(t, network.InFlightTxOf(s.Network, 0))
			require.NoError(t, AwaitTx(t.Context(), s, 1), "it has no transaction")
		})
	}
}
