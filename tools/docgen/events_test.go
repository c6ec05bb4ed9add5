package main

import (
	"io/fs"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// declared returns the values of a file's constants, by name.
func declared(t *testing.T, path string) map[string]string {
	t.Helper()
	groups, err := readConstants(os.DirFS("../.."), path)
	require.NoError(t, err)
	values := map[string]string{}
	for _, g := range groups {
		for _, c := range g.constants {
			values[c.name] = c.value
		}
	}
	return values
}

// inProduct returns the first group of each match in the code of the plugin and the steps.
func inProduct(t *testing.T, pattern string) (found []string) {
	t.Helper()
	repo, expression := os.DirFS("../.."), regexp.MustCompile(pattern)
	for _, root := range []string{"cmd", "steps", "internal"} {
		require.NoError(t, fs.WalkDir(repo, root, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := fs.ReadFile(repo, path)
			for _, m := range expression.FindAllSubmatch(text, -1) {
				found = append(found, string(m[1]))
			}
			return err
		}))
	}
	return found
}

func TestTheReferenceHasExactlyTheEventsThatAreRecorded(t *testing.T) {
	t.Parallel()
	require.Empty(t, inProduct(t, `network\.Event(?:Normal|Warning), ("\w+")`), "use the constants of %s", eventsFile)
	recorded := inProduct(t, `(?:v1alpha1\.Event|network\.Event(?:Normal|Warning), v1alpha1\.Condition)(\w+)`)
	slices.Sort(recorded)
	require.Equal(t, slices.Compact(recorded), slices.Sorted(maps.Values(declared(t, eventsFile))), "update %s", eventsFile)
}

func TestEveryReasonOfAConditionIsExported(t *testing.T) {
	t.Parallel()
	used := slices.Concat(
		inProduct(t, `setCondition\(n, [\w.]+, \w+, (?:"|v1alpha1\.Reason)(\w+)`),
		inProduct(t, `(?m)^(?:const |\t)Reason\w+ += (?:"|v1alpha1\.Reason)(\w+)`),
	)
	for _, c := range fault.Codes[1:] {
		used = append(used, c.Name)
	}
	exported := declared(t, "api/v1alpha1/reasons.go")
	for _, reason := range used {
		require.Equal(t, reason, exported["Reason"+reason])
	}
}
