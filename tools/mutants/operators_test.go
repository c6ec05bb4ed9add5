package main

import (
	"fmt"
	"go/token"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func mutantsOf(t *testing.T, source string) []*mutant {
	t.Helper()
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("p.go", []byte(source), 0o600))
	dir, err := os.Getwd()
	require.NoError(t, err)
	files, err := check(listedPackage{ImportPath: "p", Dir: dir, GoFiles: []string{"p.go"}}, token.NewFileSet(), nil)
	require.NoError(t, err)
	all := files[0].mutants()
	identify(all)
	return all
}

const decision = `
func decide(a, b int, text string, err error) (int, string) {
	if err != nil {
		return 1 + 2, text + "!"
	}
	if a > 0 {
		text += "s"
	}
	if a < b && text != "" {
		a++
	}
	return min(a, b), text
}
`

func TestOnlyDecisionsAreMutated(t *testing.T) {
	var got []string
	for _, m := range mutantsOf(t, "package p"+decision) {
		got = append(got, m.change+": "+m.original)
	}
	require.Equal(t, []string{
		`is never true: a < b && text != ""`, `the last && becomes ||: a < b && text != ""`, "is negated: a < b", "< becomes <=: a < b",
		`is negated: text != ""`, "+ becomes -: a++", "min becomes max: min(a, b)",
	}, got)
}

func TestNestedMutantsShareOneSource(t *testing.T) {
	all := mutantsOf(t, "package p"+decision)
	for i, m := range all {
		m.id = fmt.Sprint(i)
	}
	source := instrument("package p"+decision, all)
	require.Contains(t, source, `if mutantprobe.Never("0", mutantprobe.And("1", mutantprobe.Negate("2", mutantprobe.Less("3", a, b)), `+
		`func() bool { return mutantprobe.Negate("4", text != "") })) {`)
	require.Contains(t, source, `a = mutantprobe.Add("5", a, 1)`)
	require.Contains(t, source, `return mutantprobe.Min("6", a, b), text`)
}

func TestAnUnrelatedEditKeepsTheSample(t *testing.T) {
	ids := func(all []*mutant) (ids []string) {
		for _, m := range all {
			ids = append(ids, m.id)
		}
		return ids
	}
	before := mutantsOf(t, "package p"+decision)
	after := mutantsOf(t, "package q\nfunc other(a, b int) int { return min(a, b) }"+decision)
	require.Equal(t, ids(before), ids(after[1:]))
	require.Subset(t, ids(sample(after, 4, "1")), ids(sample(before, 3, "1")))
	require.NotEqual(t, ids(sample(before, 3, "1")), ids(sample(before, 3, "2")))
}

// The full run is slow, so this test shows early that moved code needs an update here.
func TestTheScopeAndTheFixedMutantsMatchTheSource(t *testing.T) {
	t.Chdir("../..")
	_, err := areasByFile(areas)
	require.NoError(t, err)
	_, err = findFixed(fixedMutants, "internal", "steps")
	require.NoError(t, err)
}
