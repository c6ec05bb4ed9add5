package main

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func functionsOf(all []*mutant) (names []string) {
	for _, m := range all {
		names = append(names, m.function)
	}
	return names
}

func TestOnlyTheListedFunctionsAreSelected(t *testing.T) {
	all := mutantsOf(t, "package p\ntype T int\nfunc (*T) f(b bool) bool { return !b }\nfunc f(b bool) bool { return !b }")
	for name, want := range map[string][]string{"f": {"f"}, "T.f": {"T.f"}, everyFunction: {"T.f", "f"}} {
		s, err := chooseListed(all, map[string][]string{".": {name}})
		require.NoError(t, err)
		require.Equal(t, want, functionsOf(s.mutants))
		require.Equal(t, []string{"."}, s.complete)
	}
	_, err := chooseListed(all, map[string][]string{".": {"f", "renamed"}})
	require.ErrorContains(t, err, "no function renamed")
	_, err = chooseListed(all, map[string][]string{"moved": {"f"}})
	require.ErrorContains(t, err, "moved has no function f")
}

func TestEveryReasonBelongsToAListedPackage(t *testing.T) {
	for _, r := range reasons {
		require.Contains(t, irreversible, r.dir)
	}
}

func TestTheVerdict(t *testing.T) {
	survivor := &mutant{id: "1", file: "p/p.go", function: "f", change: "is negated", original: "a < b"}
	explained := reason{"p", "f", "is negated", "a < b", "both branches are equal"}
	edited, empty := explained, explained
	edited.original, empty.why = "a < c", ""
	listed := selection{complete: []string{"p"}}
	for name, c := range map[string]struct {
		selection selection
		survivors []*mutant
		reasons   []reason
		want      string
	}{
		"a survivor in a changed line":    {selection{}, []*mutant{survivor}, nil, "ONLY=1"},
		"a survivor without a reason":     {listed, []*mutant{survivor}, nil, "{\"p\", \"f\", \"is negated\", `a < b`, \"WHY\"},"},
		"a survivor with a reason":        {listed, []*mutant{survivor}, []reason{explained}, ""},
		"a reason without a text":         {listed, []*mutant{survivor}, []reason{empty}, "ONLY=1"},
		"one reason for two survivors":    {listed, []*mutant{survivor, survivor}, []reason{explained}, "notices 1 of"},
		"a reason for a noticed mutant":   {listed, nil, []reason{explained}, "remove or update"},
		"a reason for code that has gone": {listed, []*mutant{survivor}, []reason{explained, edited}, "a < c"},
		"a reason outside of the run":     {selection{complete: []string{"q"}}, nil, []reason{explained}, ""},
	} {
		err := c.selection.verdict(c.survivors, c.reasons)
		if c.want == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, c.want, name)
		}
	}
}

func TestAChangeSelectsTheMutantsOfItsLines(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	run := func(command string) {
		_, err := git(t.Context(), strings.Fields("-c user.name=test -c user.email=test@example.com "+command)...)
		require.NoError(t, err)
	}
	write := func(file string, lines ...string) string {
		source := "package p\n" + strings.Join(lines, "\n") + "\n"
		require.NoError(t, os.WriteFile(file, []byte(source), 0o600))
		return source
	}
	function := func(name, result string) string { return "func " + name + "(a, b bool) bool { return " + result + " }" }
	write("p.go", function("kept", "!a"), function("committed", "!a"), function("edited", "!a"), function("shortened", "a ||\n!b ||\nb"))
	run("init --quiet --initial-branch=main")
	run("add .")
	run("commit --quiet --message=base")
	run("checkout --quiet -b change")
	write("p.go", function("kept", "!a"), function("committed", "!b"), function("edited", "!a"), function("shortened", "a ||\n!b ||\nb"))
	run("commit --quiet --all --message=change")
	source := write("p.go", function("kept", "!a"), function("committed", "!b"), function("edited", "!b"), function("shortened", "a ||\nb"))
	write("new.go", function("untracked", "!a"))

	lines, err := changedSince(t.Context(), "main")
	require.NoError(t, err)
	var touched []string
	for _, m := range mutantsOf(t, source) {
		if lines.touch(m) {
			touched = append(touched, m.function)
		}
	}
	require.Equal(t, []string{"committed", "edited", "shortened"}, touched)
	require.True(t, lines.touch(&mutant{file: "new.go", line: 2, lastLine: 2}))

	_, err = changedSince(t.Context(), "unknown")
	require.ErrorContains(t, err, "git diff")
}
