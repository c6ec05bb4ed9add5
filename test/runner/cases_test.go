package main

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// realRepository is resolved at the start, because other tests change the directory.
var realRepository = func() fs.FS {
	dir, _ := os.Getwd() // reading reports a wrong directory
	return os.DirFS(dir + "/../..")
}()

// notTests are the build tags of functions that have the form of a test, with the command that runs them.
var notTests = map[string]string{
	"bench":  "make bench measures",
	"record": "go test -tags record renews testdata",
}

func realJobs(t *testing.T) []job {
	t.Helper()
	jobs, err := planJobs(realRepository, cases(), "")
	require.NoError(t, err)
	return jobs
}

func (j job) reaches(f function) bool {
	return j.tests.includes(f) || slices.ContainsFunc(j.covers, func(prefix string) bool { return strings.HasPrefix(f.file, prefix) })
}

func TestEveryTestIsReachedByACase(t *testing.T) {
	functions, err := findFunctions(realRepository)
	require.NoError(t, err)
	jobs := realJobs(t)
	for _, f := range functions {
		isTest := f.constraint == nil || f.constraint.Eval(func(tag string) bool { return notTests[tag] == "" })
		reached := slices.ContainsFunc(jobs, func(j job) bool { return j.reaches(f) })
		assert.True(t, reached || !isTest, "no case of test/runner/cases.go runs %s in %s", f.name, f.file)

		inCI := slices.ContainsFunc(jobs, func(j job) bool { return (j.tier == change || j.tier == landing) && j.reaches(f) })
		assert.True(t, inCI || f.constraint != nil, "the landing does not run the unit test %s in %s", f.name, f.file)
	}
}

func TestEveryCaseHasItsOwnNameAndSomethingToRun(t *testing.T) {
	taken := []string{string(change), string(landing), string(gate), string(extended), string(search)}
	for _, j := range realJobs(t) {
		assert.NotContains(t, taken, j.name)
		taken = append(taken, j.name)
		assert.True(t, len(j.functions) > 0 || !j.hasTests() && j.script != "", "%s selects no test", j.name)
	}
}

// A script may select subtests, so only the cases that go test runs can be compared.
func TestTheFirstThreeTiersRunNoTestTwice(t *testing.T) {
	runBy := map[testID]string{}
	for _, j := range realJobs(t) {
		if j.script != "" || j.tier == extended || j.tier == search {
			continue
		}
		for _, f := range j.functions {
			assert.Empty(t, runBy[f.id()], "%s repeats %s", j.name, f.name)
			runBy[f.id()] = j.name
		}
	}
}

func TestACaseThatReadsMarkdownDeclaresIt(t *testing.T) {
	namesAPage, reads := regexp.MustCompile(`\.md"|"docs"|\.\./docs/`), regexp.MustCompile(`[rR]eadFile\(`)
	for _, j := range realJobs(t) {
		for _, f := range slices.CompactFunc(j.functions, func(a, b function) bool { return a.file == b.file }) {
			if j.readsDocs || j.tier == search {
				continue
			}
			source, err := fs.ReadFile(realRepository, f.file)
			require.NoError(t, err)
			assert.False(t, namesAPage.Match(source) && reads.Match(source), "%s needs readsDocs because of %s", j.name, f.file)
		}
	}
}

func TestTheTargetsForUsersAndWorkflowsExist(t *testing.T) {
	makefile, err := fs.ReadFile(realRepository, "Makefile")
	require.NoError(t, err)
	calls, target := regexp.MustCompile(`\bmake( [a-z0-9-]+)+\b`), regexp.MustCompile(` test-([a-z0-9-]+)`)
	for _, pattern := range []string{"*.md", ".github/workflows/*", "docs/guides/*", "docs/tutorials/*", "docs/reference/*.md", "examples/*/*.md"} {
		files, err := fs.Glob(realRepository, pattern)
		require.NoError(t, err)
		require.NotEmpty(t, files, pattern)
		for _, file := range files {
			if path.Base(file) == "CHANGELOG.md" {
				continue
			}
			text, err := fs.ReadFile(realRepository, file)
			require.NoError(t, err)
			for _, match := range target.FindAllStringSubmatch(strings.Join(calls.FindAllString(string(text), -1), "\n"), -1) {
				_, err := selectCases(cases(), match[1:])
				assert.True(t, err == nil || strings.Contains(string(makefile), "\ntest-"+match[1]+":"), "%s names make%s", file, match[0])
			}
		}
	}
}
