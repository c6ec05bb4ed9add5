package chain

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheLongestOutageCountsTheBlocksThatAValidatorMissesAnyway(t *testing.T) {
	t.Parallel()
	newcomer := Downtime{Missed: 10, Allowed: 500, Window: 1000}
	require.EqualValues(t, 490, newcomer.LongestOutage(0))
	require.EqualValues(t, 333, newcomer.LongestOutage(0.25))
	require.Zero(t, newcomer.LongestOutage(0.6))
	require.EqualValues(t, 250, Downtime{Missed: 250, Allowed: 500, Window: 1000}.LongestOutage(0.25), "they count only once")
}
