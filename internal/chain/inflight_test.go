package chain_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

func TestATransactionIsOnRecordWhileItMayBeIncluded(t *testing.T) {
	t.Parallel()
	silent, rejected := fault.New(fault.Transient, "no answer"), fault.New(fault.Chain, "no funds")
	for name, c := range map[string]struct {
		record, offer     error
		included, expires bool
		calls             []string
	}{
		"it is included":                     {included: true, calls: []string{"record", "offer", "final"}},
		"it cannot be recorded":              {record: silent, calls: []string{"record"}},
		"a node rejects it":                  {offer: rejected, calls: []string{"record", "offer", "void"}},
		"it expires":                         {expires: true, calls: []string{"record", "offer", "void"}},
		"it is late, and has no timeout":     {calls: []string{"record", "offer"}},
		"the reply to its broadcast is lost": {offer: silent, calls: []string{"record", "offer"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var calls []string
				note := func(call string) {
					if len(calls) == 0 || calls[len(calls)-1] != call {
						calls = append(calls, call)
					}
				}
				tx := chain.InFlightTx{Hash: "AB", Account: "alice", Sequence: 7, Until: 19, Expires: c.expires}
				_, err := chain.Deliver(t.Context(), &ledger{began: time.Now()}, chain.Delivery{
					InFlightTx: tx,
					Broadcast: func(chain.Endpoint) (bool, error) {
						note("offer")
						return !fault.HasCode(c.offer, fault.Chain), c.offer
					},
					Find: func(_ chain.Endpoint, height int64) (*chain.TxResult, error) {
						if !c.included {
							return nil, nil
						}
						return &chain.TxResult{Height: height}, nil
					},
				}, chain.Origin{
					RecordTx: func(_ context.Context, got chain.InFlightTx) error {
						require.Equal(t, tx, got)
						note("record")
						return c.record
					},
					OnSettled: func(final bool) { note(map[bool]string{true: "final", false: "void"}[final]) },
				})
				require.Equal(t, c.included, err == nil, "%v", err)
				require.Equal(t, c.calls, calls)
			})
		})
	}
}

// The ledger is at height 10.
func TestOutcomeByHash(t *testing.T) {
	t.Parallel()
	failed := fault.New(fault.Transient, "no index")
	for name, c := range map[string]struct {
		tx   chain.InFlightTx
		fate *chain.TxResult
		err  error
		want chain.TxState // empty for an error
	}{
		"in a block":                           {tx: chain.InFlightTx{Until: 19}, fate: &chain.TxResult{Height: 9}, want: chain.TxIncluded},
		"below its timeout height":             {tx: chain.InFlightTx{Until: 19, Expires: true}, want: chain.TxPending},
		"the index may lag":                    {tx: chain.InFlightTx{Until: 9, Expires: true}, want: chain.TxPending},
		"above its timeout height":             {tx: chain.InFlightTx{Until: 5, Expires: true}, want: chain.TxExpired},
		"without a timeout height":             {tx: chain.InFlightTx{Until: 5}, want: chain.TxPending},
		"the search fails":                     {tx: chain.InFlightTx{Until: 5}, err: failed},
		"it fails, but the timeout has passed": {tx: chain.InFlightTx{Until: 5, Expires: true}, err: failed, want: chain.TxPastTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o, err := chain.OutcomeByHash(t.Context(), &ledger{idle: true}, c.tx, func(chain.Endpoint, int64) (*chain.TxResult, error) { return c.fate, c.err })
			if c.want == "" {
				require.ErrorIs(t, err, failed)
				return
			}
			require.NoError(t, err)
			require.Equal(t, chain.TxOutcome{State: c.want, Height: 10}, o)
		})
	}
}
