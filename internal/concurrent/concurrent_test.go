package concurrent

import (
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
