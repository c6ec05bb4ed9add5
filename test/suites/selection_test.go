package suites

import (
	"go/build/constraint"
	"path"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// function is a test function.
type function struct {
	name        string
	module, dir string          // relative to the repository
	constraint  constraint.Expr // nil for none
}

// selection is the part of a go test command that selects functions.
type selection struct {
	suite, module  string
	tags, packages []string
	run, skip      string
}

// valued are the flags whose value may be the next argument.
var valued = []string{"tags", "run", "skip", "timeout", "parallel", "p", "count"}

func parseSelection(suite, module string, args []string) selection {
	s := selection{suite: suite, module: module}
	for i := 0; i < len(args); i++ {
		flag, isFlag := strings.CutPrefix(args[i], "-")
		if !isFlag {
			s.packages = append(s.packages, path.Join(module, args[i]))
			continue
		}
		name, value, inline := strings.Cut(strings.TrimPrefix(flag, "test."), "=")
		if !inline && slices.Contains(valued, name) {
			i++
			value = args[i]
		}
		switch name {
		case "tags":
			s.tags = strings.Split(value, ",")
		case "run":
			s.run = value
		case "skip":
			s.skip = value
		}
	}
	return s
}

func (s selection) reaches(f function) bool {
	inPackage := slices.ContainsFunc(s.packages, func(p string) bool {
		tree, recursive := strings.CutSuffix(p, "...")
		return p == f.dir || recursive && strings.HasPrefix(f.dir+"/", tree)
	})
	built := f.constraint == nil || f.constraint.Eval(func(tag string) bool {
		return slices.Contains(s.tags, tag) || slices.Contains([]string{"linux", "unix", runtime.GOARCH}, tag)
	})
	matches := func(levels []string) bool { return regexp.MustCompile(levels[0]).MatchString(f.name) }
	skipped := s.skip != "" && slices.ContainsFunc(alternatives(s.skip), func(levels []string) bool { return len(levels) == 1 && matches(levels) })
	return f.module == s.module && inPackage && built && !skipped && slices.ContainsFunc(alternatives(s.run), matches)
}

// alternatives splits a pattern as the package testing does: at each | and then at each / outside parentheses.
func alternatives(pattern string) [][]string {
	all, depth := [][]string{{""}}, 0
	for _, r := range pattern {
		last := &all[len(all)-1]
		switch {
		case depth == 0 && r == '|':
			all = append(all, []string{""})
			continue
		case depth == 0 && r == '/':
			*last = append(*last, "")
			continue
		case r == '(' || r == '[':
			depth++
		case r == ')' || r == ']':
			depth--
		}
		(*last)[len(*last)-1] += string(r)
	}
	return all
}

func TestWhichFunctionsACommandSelects(t *testing.T) {
	t.Parallel()
	long, err := constraint.Parse("//go:build e2e && long")
	require.NoError(t, err)
	f := function{name: "TestRoll", module: ".", dir: "test/e2e", constraint: long}
	for command, want := range map[string]bool{
		"-tags e2e,long ./test/e2e":                                true,
		"-tags e2e,long -count=1 -timeout 1m ./...":                true,
		"-tags e2e ./test/e2e":                                     false,
		"-tags e2e,long ./test/e2e/more/... ./test/e":              false,
		"-tags e2e,long -run ^Test(Guard|Roll)$ ./test/...":        true,
		"-tags e2e,long -test.run=^TestGuard$/Roll ./test/...":     false,
		"-tags e2e,long -run ^TestGuard$/a|^TestRoll$ ./test/...":  true,
		"-tags e2e,long -test.skip ^Test(Guard|Roll)$ ./test/...":  false,
		"-tags e2e,long -test.skip ^TestRoll$/one-part ./test/...": true,
	} {
		require.Equal(t, want, parseSelection("", ".", strings.Fields(command)).reaches(f), command)
	}
	require.False(t, parseSelection("", ".", []string{"./..."}).reaches(function{name: "TestUp", module: "test/cluster", dir: "test/cluster"}), "another module")
}
