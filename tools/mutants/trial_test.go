package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyATestThatPassesUnmutatedNoticesAMutant(t *testing.T) {
	script, err := filepath.Abs("testdata/fake-suite.sh")
	require.NoError(t, err)
	s := &suite{dir: ".", binary: filepath.Join(t.TempDir(), "suite")}
	require.NoError(t, os.Symlink(script, s.binary))
	all := []*mutant{{id: "asserted"}, {id: "crashing"}, {id: "ignored"}, {id: "dependent"}, {id: "unreached"}}
	trial := newTrial(all, 0)
	require.NoError(t, trial.attack(t.Context(), s, ""))
	got := map[string]result{}
	for m, r := range trial.results {
		got[m.id] = *r
	}
	require.Equal(t, map[string]result{
		"asserted": {noticedBy: ". TestA/case fails", reaching: 1}, "crashing": {noticedBy: ". TestA/case panics", reaching: 1},
		"ignored": {reaching: 1, tried: 1}, "dependent": {reaching: 1}, "unreached": {},
	}, got)
}

func TestTheVerdict(t *testing.T) {
	for name, c := range map[string]struct {
		noticed, survivors int
		fixedSurvives, all bool
		want               string
	}{
		"exactly enough":              {noticed: 180, survivors: 20},
		"one survivor too many":       {noticed: 179, survivors: 21, want: "notice 179 of 200"},
		"too few mutants":             {noticed: 199, want: "has 199 mutants"},
		"a fixed mutant survives":     {noticed: 200, fixedSurvives: true, want: "no test notices"},
		"a named mutant is noticed":   {noticed: 1, all: true},
		"a named mutant has survived": {noticed: 99, survivors: 1, all: true, want: "no test notices"},
	} {
		all := []*mutant{{area: fixedArea}}
		for range c.noticed + c.survivors {
			all = append(all, &mutant{})
		}
		trial := newTrial(all, 0)
		for i, m := range all[:c.noticed+1] {
			if i > 0 || !c.fixedSurvives {
				trial.results[m].noticedBy = "a test"
			}
		}
		if err := trial.verdict(c.all); c.want == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, c.want, name)
		}
	}
}
