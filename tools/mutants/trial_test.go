package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func fakeSuite(t *testing.T) *suite {
	t.Helper()
	script, err := filepath.Abs("testdata/fake-suite.sh")
	require.NoError(t, err)
	s := &suite{dir: ".", binary: filepath.Join(t.TempDir(), "suite"), links: map[string]bool{".": true}}
	require.NoError(t, os.Symlink(script, s.binary))
	return s
}

// calls returns the mutant and the tests of each process of a fake suite.
func calls(t *testing.T, s *suite) string {
	t.Helper()
	log, err := os.ReadFile(s.binary + ".calls")
	require.NoError(t, err)
	return string(log)
}

func trialOf(dir string, ids ...string) *trial {
	t := &trial{state: state(dir)}
	for _, id := range ids {
		t.mutants = append(t.mutants, &mutant{id: id})
	}
	return t
}

func prebuilt(*suite) error { return nil }

func TestOnlyAFailureThatDependsOnTheMutantNoticesIt(t *testing.T) {
	for id, want := range map[string]result{
		"asserted":  {NoticedBy: ". TestA/case fails", Reaching: 1},
		"crashing":  {NoticedBy: ". TestA/case panics", Reaching: 1},
		"ignored":   {Reaching: 1, Passed: 1},
		"dependent": {Reaching: 1},
		"flaky":     {Reaching: 1},
		"staged":    {NoticedBy: ". TestD fails", Reaching: 1},
		"unreached": {},
		// It reaches every test, and TestA/case shares a batch with the failing TestB.
		"initial": {NoticedBy: ". TestA/case fails", Reaching: 3, Passed: 1},
	} {
		trial := trialOf(t.TempDir(), id)
		require.NoError(t, trial.run(t.Context(), []*suite{fakeSuite(t)}, prebuilt))
		want.Suites = []string{"."}
		require.Equal(t, want, trial.results[id], id)
	}
}

func TestTheQuickestTestRunsFirstAndItsFailureEndsTheSearch(t *testing.T) {
	s := fakeSuite(t)
	require.NoError(t, trialOf(t.TempDir(), "obvious").run(t.Context(), []*suite{s}, prebuilt))
	require.Equal(t, "record:\nobvious:^TestC$\n:^TestC$\nobvious:^TestC$\n", calls(t, s))
}

func TestAResumedRunRepeatsNothing(t *testing.T) {
	dir, s := t.TempDir(), fakeSuite(t)
	require.NoError(t, trialOf(dir, "asserted").run(t.Context(), []*suite{s}, prebuilt))
	before, resumed := calls(t, s), trialOf(dir, "asserted", "ignored", "unreached")
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, resumed.run(interrupted, []*suite{s}, prebuilt), context.Canceled)
	require.NoError(t, resumed.run(t.Context(), []*suite{s}, prebuilt))
	require.Equal(t, before+"ignored:^TestA$/^case$\n", calls(t, s))
	require.NoError(t, resumed.run(t.Context(), []*suite{s}, func(*suite) error { return os.ErrInvalid }))
	require.Len(t, resumed.survivors(), 2)
}

func TestABrokenSuiteIsLeftForTheNextRun(t *testing.T) {
	broken := fakeSuite(t)
	trial := trialOf(t.TempDir(), "ignored")
	require.EqualError(t, trial.run(t.Context(), []*suite{broken}, func(*suite) error { return errors.New("no binary") }), "suite . did not finish")
	require.Len(t, trial.targets(broken), 1)
}

func TestResultsBelongToTheSourceAndTheSettings(t *testing.T) {
	t.Chdir(t.TempDir())
	after := func(file, content, settings string) state {
		require.NoError(t, os.WriteFile(file, []byte(content), 0o600))
		s, err := openState(settings)
		require.NoError(t, err)
		return s
	}
	first := after("p_test.go", "old", "seed 1")
	require.Equal(t, first, after("run.log", "", "seed 1"))
	require.NotEqual(t, first, after("run.log", "", "seed 2"))
	require.NotEqual(t, first, after("p_test.go", "new", "seed 1"))
}

func TestSurvivorsAreGroupedByKindAndPackage(t *testing.T) {
	trial := trialOf("", "a", "b", "c", "d", "e")
	for i, file := range []string{"q/f.go", "p/f.go", "p/f.go", "p/f.go", "p/f.go"} {
		trial.mutants[i].file = file
	}
	trial.results = map[string]result{"b": {Reaching: 2, Passed: 2}, "d": {Reaching: 2, Passed: 1}, "e": {NoticedBy: "a test"}}
	var out strings.Builder
	trial.summarize(&out, nil)
	require.Regexp(t, `all tests .*\n  p\n    b .*\n    d .*\n\n.*no test .*\n  p\n    c .*\n  q\n    a `, out.String())
	require.Contains(t, out.String(), "1 of   4  25.0%  p\n")
}

func TestATestPassesWithoutAMutantOnlyOnce(t *testing.T) {
	s := fakeSuite(t)
	trial := trialOf(t.TempDir(), "asserted", "crashing")
	require.NoError(t, trial.run(t.Context(), []*suite{s}, prebuilt))
	require.Empty(t, trial.survivors())
	require.Equal(t, 1, strings.Count(calls(t, s), "\n:^TestA$/^case$"))
}

func TestATestThatHasNoticedAMutantRunsFirst(t *testing.T) {
	s := fakeSuite(t)
	require.NoError(t, trialOf(t.TempDir(), "asserted", "obvious").run(t.Context(), []*suite{s}, prebuilt))
	require.Contains(t, calls(t, s), "obvious:^TestA$/^case$\n")
	require.NotContains(t, calls(t, s), "TestC")
}
