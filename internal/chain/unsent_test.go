package chain_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

func TestOnlyAFailedDialProvesThatNothingWasSent(t *testing.T) {
	t.Parallel()
	require.True(t, chain.IsDialError(fmt.Errorf("broadcast: %w", &net.OpError{Op: "dial", Err: io.EOF})))
	require.False(t, chain.IsDialError(&net.OpError{Op: "read", Err: io.EOF}))
	require.False(t, chain.IsDialError(io.EOF))
}

func TestNodesThatTakeNoTransactionAreAskedOncePerBlock(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		offers := map[time.Duration]string{} // by block
		_, err := chain.Deliver(t.Context(), &ledger{began: began}, chain.Delivery{
			InFlightTx: chain.InFlightTx{Hash: "AB", Until: 13, Expires: true},
			Broadcast: func(e chain.Endpoint) (bool, error) {
				offers[time.Since(began).Truncate(time.Second)] += string(e)
				return false, fault.New(fault.Transient, "the mempool is full")
			},
			Find: func(chain.Endpoint, int64) (*chain.TxResult, error) { return nil, nil },
		}, chain.Origin{})
		require.Equal(t, map[time.Duration]string{0: "ab", time.Second: "ab", 2 * time.Second: "ab"}, offers)
		require.Equal(t, fault.TimedOut, fault.CodeOf(err))
		require.ErrorContains(t, err, "the mempool is full")
	})
}

func TestARepeatedBroadcastWaitsForItsRecheck(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		refusals int
		offers   []int // seconds
	}{
		"it is allowed":    {0, []int{0, 3, 6}},
		"a refusal passes": {2, []int{0, 5, 8}},
		"it stays refused": {99, []int{0}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				began, refusal := time.Now(), fault.New(fault.Refused, "no margin")
				var offers []int
				_, err := chain.Deliver(t.Context(), &ledger{began: began}, chain.Delivery{
					InFlightTx: chain.InFlightTx{Hash: "AB", Until: 19, Expires: true},
					Broadcast: func(chain.Endpoint) (bool, error) {
						offers = append(offers, int(time.Since(began).Seconds()))
						return true, nil
					},
					Find: func(chain.Endpoint, int64) (*chain.TxResult, error) { return nil, nil },
				}, chain.Origin{RecheckSafety: func(context.Context) error {
					c.refusals--
					if c.refusals >= 0 {
						return refusal
					}
					return nil
				}})
				require.Equal(t, c.offers, offers)
				require.Equal(t, fault.TimedOut, fault.CodeOf(err))
				require.Equal(t, len(offers) == 1, errors.Is(err, refusal), "%v", err)
			})
		})
	}
}

func TestADelayedFirstBroadcastWaitsForItsRecheck(t *testing.T) {
	t.Parallel()
	const outage = 20 * time.Second
	for name, c := range map[string]struct {
		reportEnds, lockCheckEnds time.Duration
		isStillSafe, wantSent     bool
	}{
		"a short delay needs no recheck":          {reportEnds: time.Second, wantSent: true},
		"a slow report, and a lost margin":        {reportEnds: outage},
		"a slow check of the lock, and a margin":  {lockCheckEnds: outage, isStillSafe: true, wantSent: true},
		"a slow check of the lock, and no margin": {lockCheckEnds: outage},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				sent, began := false, time.Now()
				_, err := chain.Deliver(t.Context(), &ledger{began: began}, chain.Delivery{
					InFlightTx: chain.InFlightTx{Hash: "AB", Until: 40, Expires: true},
					Broadcast: func(chain.Endpoint) (bool, error) {
						sent = true
						return true, nil
					},
					Find: func(chain.Endpoint, int64) (*chain.TxResult, error) { return nil, nil },
				}, chain.Origin{
					OnSending: func(string) { time.Sleep(time.Until(began.Add(c.reportEnds))) },
					CheckLock: func(context.Context) error {
						time.Sleep(time.Until(began.Add(c.lockCheckEnds)))
						return nil
					},
					RecheckSafety: func(context.Context) error {
						if c.isStillSafe {
							return nil
						}
						return fault.New(fault.Refused, "no margin")
					},
				})
				require.Error(t, err, "no block includes the transaction")
				require.Equal(t, c.wantSent, sent)
			})
		})
	}
}
