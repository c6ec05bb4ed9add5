package concurrent

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestMapKeepsTheOrderAndTheLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ended := Map([]time.Duration{5, 1, 2}, 2, func(d time.Duration) time.Duration {
			time.Sleep(d)
			return time.Since(began)
		})
		require.Equal(t, []time.Duration{5, 1, 3}, ended, "the third call starts when the second has ended")
	})
}

func TestAllReturnsTheFirstErrorInArgumentOrder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		after := func(d time.Duration, err error) func() error {
			return func() error {
				time.Sleep(d)
				return err
			}
		}
		slow, fast := errors.New("slow"), errors.New("fast")
		began := time.Now()
		require.ErrorIs(t, RunAll(after(3, nil), after(2, slow), after(1, fast)), slow)
		require.Equal(t, time.Duration(3), time.Since(began), "the calls overlap, and All waits for each")
		require.NoError(t, RunAll())
	})
}
