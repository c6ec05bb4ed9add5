package main

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestWhichFunctionsASelectionIncludes(t *testing.T) {
	file := func(source string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(source)} }
	repository := fstest.MapFS{
		"a/unit_test.go":       file("package a\nfunc TestMain()\nfunc TestUnit()\nfunc Testify()\nconst s = `\nfunc TestQuoted(t *testing.T)`"),
		"a/api_test.go":        file("//go:build integration\n\npackage a\nfunc TestAPI()\nfunc TestRoll()"),
		"a/long_test.go":       file("//go:build integration && long\n\npackage a\nfunc TestLong()"),
		"a/testdata/x_test.go": file("no Go"),
		"ab/unit_test.go":      file("package ab\nfunc FuzzParser()"),
		"module/go.mod":        file(""),
		"module/unit_test.go":  file("package module\nfunc TestModule()"),
	}
	all := []string{"./..."}
	for name, c := range map[string]struct {
		tests selection
		want  []string
	}{
		"no tag selects the module's unit tests": {selection{packages: all}, []string{"TestUnit", "FuzzParser"}},
		"a tree is not a prefix of names":        {selection{packages: []string{"./a/..."}}, []string{"TestUnit"}},
		"another module":                         {selection{module: "module", packages: all}, []string{"TestModule"}},
		"a tag omits the unit tests":             {selection{packages: all, tags: "integration"}, []string{"TestAPI", "TestRoll"}},
		"a second tag omits those of the first":  {selection{packages: all, tags: "integration,long"}, []string{"TestLong"}},
		"run":                                    {selection{packages: all, tags: "integration", run: "Roll"}, []string{"TestRoll"}},
		"skip":                                   {selection{packages: all, tags: "integration", skip: "Roll"}, []string{"TestAPI"}},
		"except":                                 {selection{packages: all, tags: "integration", except: "./a"}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			jobs, err := planJobs(repository, []testCase{{tests: c.tests}}, "")
			require.NoError(t, err)
			var names []string
			for _, f := range jobs[0].functions {
				names = append(names, f.name)
			}
			require.Equal(t, c.want, names)
		})
	}
}

func TestWhichCasesANameSelects(t *testing.T) {
	all := []testCase{{name: "e2e", tier: landing}, {name: "e2e-crash", tier: extended}, {name: "chain-a", tier: landing}, {name: "chains", tier: gate}}
	for name, want := range map[string][]testCase{"e2e": all[:1], "landing": {all[0], all[2]}, "chain": all[2:3]} {
		selected, err := selectCases(all, []string{name})
		require.NoError(t, err)
		require.Equal(t, want, selected, name)
	}
	_, err := selectCases(all, []string{"e2e", "cha"})
	require.ErrorContains(t, err, `"cha" is neither a tier nor a case`)
}
