//go:build sim && mutants

package sim

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/rollcall-dev/rollcall/test/history"
)

// mutantSeeds is the number of random histories, and five times that of each family. It is below the
// number in `run.sh ci`, so CI notices every mutant that these histories notice.
const mutantSeeds = 20

// TestHistory plays each history as a subtest, so that tools/mutants can replay it alone. It judges
// a history as TestScenarios does.
func TestHistory(t *testing.T) {
	names := slices.Sorted(maps.Keys(scenarios))
	for seed := range mutantSeeds {
		names = append(names, fmt.Sprint(seed+1))
	}
	for _, family := range slices.Sorted(maps.Keys(history.Families)) {
		for seed := range mutantSeeds / 5 {
			names = append(names, fmt.Sprintf("%s-%d", family, seed+1))
		}
	}
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			s := suite{t: t, compares: true}
			s.check(name, named(t, name))
			s.finish()
		})
	}
}
