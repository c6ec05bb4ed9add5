package chain_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

func TestATransactionExpiresOnlyIfTheLastSearchSucceeds(t *testing.T) {
	t.Parallel()
	const until, lastSearch = 19, 21
	for want, failure := range map[fault.Code]error{fault.TimedOut: nil, fault.Config: fault.New(fault.Config, "no transaction index")} {
		synctest.Test(t, func(t *testing.T) {
			var searched int64
			_, err := chain.Deliver(t.Context(), &ledger{began: time.Now()}, chain.Delivery{
				InFlightTx: chain.InFlightTx{Hash: "AB", Until: until, Expires: true},
				Broadcast:  func(chain.Endpoint) (bool, error) { return true, nil },
				Find: func(_ chain.Endpoint, height int64) (*chain.TxResult, error) {
					searched = height
					if height < lastSearch {
						return nil, nil
					}
					return nil, failure
				},
			}, chain.Origin{})
			require.Equal(t, want, fault.CodeOf(err), "%v", err)
			require.EqualValues(t, lastSearch, searched)
		})
	}
}
