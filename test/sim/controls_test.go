//go:build sim && controls

package sim

import (
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/guardswitch"
)

var (
	only      = flag.String("guards", "", "check only these guards, separated by commas")
	guardCall = regexp.MustCompile(`guardswitch\.DisabledByTest\("([^"]+)"\)`)
	caught    = regexp.MustCompile(`(?m)^SEED=(\S+) violates (.*)$`)
)

// guards returns the names of the guards in the product's source.
func guards(t *testing.T) (names []string) {
	t.Helper()
	for _, dir := range []string{"cmd", "internal", "steps"} {
		require.NoError(t, filepath.WalkDir(filepath.Join("..", "..", dir), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			source, err := os.ReadFile(path)
			for _, match := range guardCall.FindAllSubmatch(source, -1) {
				names = append(names, string(match[1]))
			}
			return err
		}))
	}
	require.NotEmpty(t, names)
	slices.Sort(names)
	return slices.Compact(names)
}

// TestControls disables each guard in a process of its own, and requires a history that fails
// without the guard and passes with it.
func TestControls(t *testing.T) {
	if os.Getenv(guardswitch.Variable) != "" {
		search(t)
		return
	}
	all := guards(t)
	if *only != "" {
		require.Subset(t, all, strings.Split(*only, ","), "GUARDS has an unknown name")
	}
	for i, guard := range all {
		if i%*shards != *shard || *only != "" && !slices.Contains(strings.Split(*only, ","), guard) {
			continue
		}
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestControls$", "-shrink=false", "-failures=1", fmt.Sprint("-seeds=", *seeds))
		child.Env = append(os.Environ(), guardswitch.Variable+"="+guard)
		output, _ := child.CombinedOutput() // it fails when it finds a violation
		match := caught.FindStringSubmatch(string(output))
		if !assert.NotNil(t, match, "%s is MISSED:\n%s", guard, output) {
			continue
		}
		if assert.Nil(t, judge(t, named(t, match[1])).Violation, "%s: SEED=%s fails with the guard, too", guard, match[1]) {
			fmt.Printf("%-30s SEED=%-30s %s\n", guard, match[1], match[2])
		}
	}
}

// search plays the disabled guard's own scenario, the other scenarios, and random histories.
func search(t *testing.T) {
	t.Helper()
	names := slices.Sorted(maps.Keys(scenarios))
	if i := slices.Index(names, os.Getenv(guardswitch.Variable)); i > 0 {
		names[0], names[i] = names[i], names[0]
	}
	for seed := range *seeds {
		names = append(names, fmt.Sprint("uniform-", *firstSeed+seed))
	}
	s := suite{t: t}
	for _, name := range names {
		s.check(name, named(t, name))
	}
	s.finish()
}
