//go:build sim && bench

package sim

import (
	"flag"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/bench"
)

var took = flag.Float64("took", 0, "seconds that the default suites took, as run.sh has measured")

// TestBench records the time of the default suites, for `run.sh bench`.
func TestBench(t *testing.T) {
	const target = 300
	require.Positive(t, *took, "run this test with test/sim/run.sh bench")
	fmt.Printf("1,000 random histories and all pairs took %.0f s; the target is %d s on two cores\n", *took, target)
	bench.Report(t, bench.AtMost("simulator", bench.Time, *took, target, "s", "1,000 random histories and all pairs"))
}
