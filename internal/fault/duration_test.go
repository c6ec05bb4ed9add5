package fault_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

func TestAMeasuredDurationIsRounded(t *testing.T) {
	t.Parallel()
	for d, want := range map[time.Duration]string{
		9611687239:              "9.6s",
		4*time.Minute + 7654321: "4m0s",
		12345678:                "12ms",
		1250 * time.Millisecond: "1.25s",
		500 * time.Microsecond:  "500µs",
	} {
		err := fault.New(fault.TimedOut, "timed out after %s", d).Because("idle for %s", d)
		require.EqualError(t, err, "timed out after "+want+": idle for "+want)
	}
}
