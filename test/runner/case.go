package main

import (
	"cmp"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"
)

// tier says when a case runs. Each case is in one tier.
type tier string

const (
	change   tier = "change"   // make test
	landing  tier = "landing"  // .ci/run
	gate     tier = "gate"     // make test-release-gate
	extended tier = "extended" // make test-long
	search   tier = "search"   // make test-search: a new sample each time, in the variable SAMPLE
)

// precedesARelease is true for the tiers that a release must pass on its own files.
func (t tier) precedesARelease() bool { return t == change || t == landing || t == gate }

// usesSavedResults is false for the tiers that a new clone must run itself, in the order of the table.
func (t tier) usesSavedResults() bool { return t != change && t != landing }

// testCase is a row of the table.
type testCase struct {
	name string
	tier tier

	// setup are shell commands that run first, in the same shell as the tests.
	setup []string
	// tests must each report a pass. Without a script, go test runs them with flags.
	tests selection
	flags string
	// script is a shell command in place of go test. If the case has tests, the script must print the
	// output of go test -v or -json. RUN then matches the tests that remain, and SKIP those that have passed.
	script string
	// covers are the paths whose tests a script runs without reporting each.
	covers []string

	// readsDocs is needed if a Markdown page can change the result. Other cases keep their results
	// after a change to the documentation.
	readsDocs bool
	// resumeDepth lets a run resume within a test function: 1 at its direct subtests, and 2 at theirs.
	resumeDepth int
	// beside runs the case in a second queue, while the later cases run.
	beside bool
	// idle runs the case at idle priority. It must tolerate long pauses.
	idle bool
	// always runs the case first, even if it has passed.
	always bool
}

// job is a case with the test functions that it must run.
type job struct {
	testCase
	functions []function
	// wholePackages is true for all unit tests of some packages, which go test selects by itself.
	wholePackages bool
}

// selectCases returns the cases that the names select, in the order of the table.
func selectCases(all []testCase, names []string) ([]testCase, error) {
	chosen := map[string]bool{}
	for _, name := range names {
		exact := slices.ContainsFunc(all, func(c testCase) bool { return c.name == name })
		found := false
		for _, c := range all {
			inGroup := !exact && strings.HasPrefix(c.name, name+"-")
			if c.name == name || string(c.tier) == name || inGroup {
				chosen[c.name] = true
				found = true
			}
		}
		if !found {
			return nil, fmt.Errorf("%q is neither a tier nor a case; make list-tests prints them", name)
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(c testCase) bool { return !chosen[c.name] }), nil
}

// planJobs finds the tests of each case. A pattern narrows them, and omits the cases without a match.
func planJobs(repository fs.FS, selected []testCase, only string) ([]job, error) {
	functionPattern, subtests, _ := strings.Cut(only, "/")
	matcher, err := regexp.Compile(functionPattern)
	if err != nil {
		return nil, fmt.Errorf("ONLY: %w", err)
	}
	functions, err := findFunctions(repository)
	if err != nil {
		return nil, err
	}
	var jobs []job
	for _, c := range selected {
		j := job{testCase: c}
		j.wholePackages = c.tests.tags == "" && c.tests.run == "" && c.tests.skip == "" && only == ""
		j.tests.subtests = cmp.Or(subtests, c.tests.subtests)
		for _, f := range functions {
			if c.tests.includes(f) && matcher.MatchString(f.name) {
				j.functions = append(j.functions, f)
			}
		}
		if only == "" || len(j.functions) > 0 {
			jobs = append(jobs, j)
		}
	}
	if len(jobs) == 0 {
		return nil, fmt.Errorf("ONLY=%s matches no test function of these cases; write it as for go test -run", only)
	}
	return jobs, nil
}

func (j job) hasTests() bool { return len(j.tests.packages) > 0 }

// stores reports whether a later run can resume after this test. For unit tests, the cache of go test does that.
func (j job) stores(id testID) bool {
	return j.tests.tags != "" && id.depth() <= j.resumeDepth
}

// shellCommand returns the command that runs these functions.
func (j job) shellCommand(remaining []function) string {
	return strings.Join(append(slices.Clone(j.setup), cmp.Or(j.script, j.goTest(remaining))), "\n")
}

func (j job) goTest(remaining []function) string {
	module := j.tests.moduleDir()
	words := []string{`"${GO:-go}" -C`, module, `test -json -run "$RUN" -skip "$SKIP"`, j.flags}
	if module == "." {
		words = append(words, "-vet=off") // the case lint vets this module
	}
	if j.wholePackages {
		return strings.Join(append(words, j.tests.packages...), " ")
	}
	var packages []string
	for _, f := range remaining {
		packages = append(packages, importPrefix+f.dir())
	}
	slices.Sort(packages)
	return strings.Join(slices.Concat(words, []string{"-count=1 -tags=" + j.tests.tags}, slices.Compact(packages)), " ")
}

// runPattern returns the argument of go test -run for these functions.
func (j job) runPattern(remaining []function) string {
	if j.wholePackages {
		return ""
	}
	var names []string
	for _, f := range remaining {
		names = append(names, f.name)
	}
	slices.Sort(names)
	pattern := "^(" + strings.Join(slices.Compact(names), "|") + ")$"
	if j.tests.subtests != "" {
		pattern += "/" + j.tests.subtests
	}
	return pattern
}

// skipPattern returns the argument of go test -skip for the tests that have passed. Such a pattern
// applies to every package, so it omits a name that remains in another package.
func skipPattern(passed []testID, remaining []function) string {
	var alternatives []string
	for _, id := range passed {
		remainsElsewhere := slices.ContainsFunc(remaining, func(f function) bool {
			return f.name == id.root().Name && f.dir() != id.Dir
		})
		if !remainsElsewhere {
			alternatives = append(alternatives, "^"+strings.ReplaceAll(regexp.QuoteMeta(id.Name), "/", "$/^")+"$")
		}
	}
	slices.Sort(alternatives)
	return strings.Join(alternatives, "|")
}
