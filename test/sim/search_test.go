//go:build sim

package sim

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/test/history"
)

var searchTime = flag.Duration("search", 0, "search for violations for this long, from the seed -first")

// lastUsedSeed returns the highest seed that a published measurement or a fix has used.
func lastUsedSeed(t *testing.T) uint64 {
	t.Helper()
	raw, err := os.ReadFile("testdata/measurements.yaml")
	require.NoError(t, err)
	var measurements struct{ Histories struct{ UsedUpTo uint64 } }
	require.NoError(t, yaml.Unmarshal(raw, &measurements))
	require.Positive(t, measurements.Histories.UsedUpTo)
	return measurements.Histories.UsedUpTo
}

// searchedName returns the history that a search plays for a seed. Of each three seeds, one goes to a family.
func searchedName(seed uint64) string {
	if seed%3 != 0 {
		return fmt.Sprint(seed)
	}
	families := slices.Sorted(maps.Keys(history.Families))
	return fmt.Sprintf("%s-%d", families[seed/3%uint64(len(families))], seed)
}

// TestSearch plays new seeds until its time is up. A violation is a finding, and does not fail it.
func TestSearch(t *testing.T) {
	require.Positive(t, *searchTime, "run this test with test/sim/run.sh search")
	require.Greater(t, *firstSeed, lastUsedSeed(t), "these seeds have been used; see testdata/measurements.yaml")
	s, deadline := suite{t: t, statistics: Statistics{}}, time.Now().Add(*searchTime)
	first, stride := *firstSeed+uint64(*shard), uint64(*shards)
	seed := first
	for ; time.Now().Before(deadline); seed += stride {
		s.search(searchedName(seed))
	}
	fmt.Printf("seeds %d to %d, in steps of %d: %d histories, %d findings\n", first, seed-stride, stride, s.played, s.violations)
	s.storeStatistics()
}

// TestOtherDelays plays each stored history with -seeds other seeds, which change its delays and failed requests.
// The history may then miss its point, but must still keep the invariants.
func TestOtherDelays(t *testing.T) {
	s, n := suite{t: t, statistics: Statistics{}}, 0
	for _, name := range slices.Sorted(maps.Keys(stored)) {
		for seed := range *seeds {
			n++
			if n%*shards == *shard {
				s.search(fmt.Sprint(name, otherSeedMark, *firstSeed+seed))
			}
		}
	}
	fmt.Printf("stored histories with other delays: %d histories, %d findings\n", s.played, s.violations)
}

// search plays a history, and prints a violation as a finding.
func (s *suite) search(name string) {
	// The subtest names the history if Rollcall panics.
	s.t.Run(name, func(t *testing.T) {
		r := judge(t, named(t, name))
		s.played++
		s.statistics.Add(r.Statistics)
		s.storeResult(name, r)
		if r.Violation != nil {
			s.violations++
			fmt.Printf("finding: %s\nreplay:  make test-sim SEED=%s\n", r.Violation, name)
		}
	})
}

func TestAnotherSeedChangesOnlyTheDelaysOfAStoredHistory(t *testing.T) {
	usual, other := named(t, "lagging-relay"), named(t, "lagging-relay"+otherSeedMark+"7")
	require.Equal(t, history.History{Seed: 7, Setup: usual.Setup, Actions: usual.Actions}, other)
	require.NotEqual(t, judge(t, usual).Trace, judge(t, other).Trace)
}
