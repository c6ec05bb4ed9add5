package main

import (
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// The full run is slow, so this test shows early that changed code needs an update of the tool.
func TestEveryMutantOfTheScopeHasValidTypes(t *testing.T) {
	t.Chdir("../..")
	p, err := load(t.Context(), append(slices.Clone(product), probePath))
	require.NoError(t, err)
	for dir := range exclusions {
		require.NotNil(t, p.own[modulePath+"/"+dir], "the excluded package %s does not exist", dir)
	}
	all, err := findFixed(fixedMutants, "internal", "steps")
	require.NoError(t, err)
	for _, m := range all {
		require.NotContains(t, exclusions, m.dir())
	}
	mutants := p.mutants()
	_, err = chooseListed(mutants, irreversible)
	require.NoError(t, err)
	for _, r := range reasons {
		require.True(t, slices.ContainsFunc(mutants, r.explains), "the reason for %q in %s names no mutant", r.original, r.function)
	}
	byFile, _ := grouped(append(all, mutants...), func(m *mutant) string { return m.file })
	for _, listed := range p.scope {
		_, _, err := p.check(listed, func(file string) ([]byte, error) {
			source, err := os.ReadFile(file)
			if err != nil || byFile[file] == nil {
				return source, err
			}
			return []byte(instrument(string(source), byFile[file])), nil
		})
		require.NoError(t, err)
	}
}
