package main

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/observe"
)

// fakeTests append their names to out/calls. Files in out/ make them fail, skip or hang.
const fakeTests = `//go:build fake

package fake

import ("os"; "testing"; "time")

func fake(t *testing.T, name string) {
	calls, _ := os.OpenFile("../out/calls", os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	calls.WriteString(name + "\n")
	exists := func(what string) bool { _, err := os.Stat("../out/" + what + "-" + name); return err == nil }
	switch {
	case exists("fail"):
		t.Fatal("the fake failure of " + name)
	case exists("skip"):
		t.Skip()
	case exists("hang"):
		time.Sleep(time.Hour)
	}
}

func TestFirst(t *testing.T) { t.Log("the fake log of first"); fake(t, "first") }

func TestSecond(t *testing.T) {
	t.Run("a", func(t *testing.T) { fake(t, "a") })
	t.Run("b", func(t *testing.T) { fake(t, "b") })
}
`

var fakeSelection = selection{packages: []string{"./fake"}, tags: "fake"}

func fakeCases() []testCase {
	script := func(name string) string {
		return "echo " + name + " | tee -a out/calls; [ ! -e out/fail-" + name + " ]"
	}
	return []testCase{
		{name: "one", tier: landing, script: script("one")},
		{name: "two", tier: landing, script: script("two"), readsDocs: true},
		{name: "go", tier: gate, tests: fakeSelection, setup: []string{
			`trap 'echo cleaning up; touch out/cleaned' EXIT`,
			`sleep 3600 & echo $! >out/child`,
		}},
		{name: "after", tier: gate, script: script("after")},
		{name: "scenarios", tier: extended, tests: fakeSelection, resumeDepth: 1},
		{name: "verbose", tier: extended, tests: fakeSelection, script: `go test -v -count=1 -tags fake -skip "$SKIP" ./fake`},
		{name: "teardown", tier: extended, tests: fakeSelection, script: `go test -v -count=1 -tags fake -run "$RUN" ./fake; [ ! -e out/fail-teardown ]`},
		{name: "silent", tier: extended, tests: fakeSelection, script: "true"},
		{name: "empty", tier: extended, tests: selection{packages: []string{"./fake"}, tags: "misspelled"}},
		{name: "edits", tier: extended, script: script("edits") + "; echo edited >code"},
		{name: "idle", tier: extended, beside: true, idle: true, script: "until grep -qs two out/calls; do sleep 0.05; done; echo the idle output; false"},
		{name: "foreground", tier: extended, script: script("two")},
		{name: "seeds", tier: search, script: "echo $SAMPLE >>out/calls"},
	}
}

// TestMain lets a test start this binary as a runner of the fake cases.
func TestMain(m *testing.M) {
	if name := os.Getenv("FAKE_RUNNER"); name != "" {
		os.Exit(command(fakeCases(), []string{name}, os.Stdout))
	}
	m.Run()
}

// enterFakeCheckout changes to a new git repository with the fake tests.
func enterFakeCheckout(t *testing.T) {
	t.Helper()
	t.Chdir(t.TempDir())
	for _, name := range append([]string{"AGAIN", "KEEP"}, settingNames...) {
		t.Setenv(name, "")
	}
	require.NoError(t, exec.CommandContext(t.Context(), "git", "init", "-q").Run())
	write(t, ".gitignore", "/out/\n/"+resultsDir+"/\n")
	write(t, "go.mod", "module "+strings.TrimSuffix(importPrefix, "/")+"\n")
	write(t, "fake/fake_test.go", fakeTests)
	write(t, "code", "original")
	write(t, "test/helper", "original")
	write(t, "out/calls", "")
}

func write(t *testing.T, name, content string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
	require.NoError(t, os.WriteFile(name, []byte(content), 0o600))
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	require.NoError(t, err)
	return string(text)
}

// requireRun runs fake cases, checks the exit code and what they called, and returns the output.
func requireRun(t *testing.T, names string, code int, calls string) string {
	t.Helper()
	write(t, "out/calls", "")
	var out bytes.Buffer
	require.Equal(t, code, command(fakeCases(), strings.Fields(names), &out), out.String())
	require.Equal(t, calls, strings.Join(strings.Fields(read(t, "out/calls")), " "), out.String())
	return out.String()
}

func TestARunContinuesAfterAFailureAndTheNextRunRemembersIt(t *testing.T) {
	enterFakeCheckout(t)
	write(t, "out/fail-one", "")
	out := requireRun(t, "landing", exitFailed, "one two")
	require.Regexp(t, `\none +FAILED +\d+:\d\d +exit status 1; \S+\.log\ntwo +passed +\d+:\d\d *\n\n1 passed, 1 failed\n$`, out)

	require.NoError(t, os.Remove("out/fail-one"))
	requireRun(t, "landing", 0, "one")
	out = requireRun(t, "landing", 0, "")
	require.Regexp(t, `\none +passed .*stored.*FAILED EARLIER on this tree: \S+\.log\ntwo +passed .*stored[^;]*\n\n2 passed, 0 failed\n$`, out)

	logs, err := filepath.Glob(resultsDir + "/one/*.log")
	require.NoError(t, err)
	require.Len(t, logs, 2)
	require.Equal(t, "one\n", read(t, logs[0]))
}

func TestAPassCountsOnlyForTheSameFilesAndSettings(t *testing.T) {
	for name, c := range map[string]struct {
		change func(t *testing.T)
		calls  string
	}{
		"an edit":             {func(t *testing.T) { write(t, "code", "edited") }, "one two"},
		"a new file":          {func(t *testing.T) { write(t, "new", "") }, "one two"},
		"a deleted file":      {func(t *testing.T) { require.NoError(t, os.Remove("code")) }, "one two"},
		"a file mode":         {func(t *testing.T) { require.NoError(t, os.Chmod("code", 0o700)) }, "one two"},
		"a page":              {func(t *testing.T) { write(t, "README.md", "") }, "two"},
		"a page as test data": {func(t *testing.T) { write(t, "fake/testdata/a.md", "") }, "one two"},
		"an ignored file":     {func(t *testing.T) { write(t, "out/image.tar", "") }, ""},
		"a setting":           {func(t *testing.T) { t.Setenv("KUBERNETES", "1.30") }, "one two"},
		"AGAIN":               {func(t *testing.T) { t.Setenv("AGAIN", "1") }, "one two"},
		"no git":              {func(t *testing.T) { t.Setenv("GIT_DIR", "missing") }, "one two"},
	} {
		t.Run(name, func(t *testing.T) {
			enterFakeCheckout(t)
			requireRun(t, "landing", 0, "one two")
			c.change(t)
			requireRun(t, "landing", 0, c.calls)
		})
	}
}

func TestAFailedRepetitionWithdrawsAPass(t *testing.T) {
	enterFakeCheckout(t)
	requireRun(t, "one", 0, "one")
	write(t, "out/fail-one", "")
	t.Setenv("AGAIN", "1")
	requireRun(t, "one", exitFailed, "one")
	t.Setenv("AGAIN", "")
	requireRun(t, "one", exitFailed, "one")
}

func TestAResultIsNotStoredIfFilesChangeDuringTheRun(t *testing.T) {
	enterFakeCheckout(t)
	require.Contains(t, requireRun(t, "edits", 0, "edits"), "not stored: files changed during the run")
	write(t, "code", "original")
	requireRun(t, "edits", 0, "edits")
}

func TestACaseResumesAtItsTests(t *testing.T) {
	for name, remaining := range map[string]string{"go": "a b", "verbose": "a b", "scenarios": "b"} {
		t.Run(name, func(t *testing.T) {
			enterFakeCheckout(t)
			write(t, "out/fail-b", "")
			out := requireRun(t, name, exitFailed, "first a b")
			require.Contains(t, out, "the fake failure of b")
			require.Equal(t, name == "verbose", strings.Contains(out, "the fake log of first"), "only a script shows all of its output")

			require.NoError(t, os.Remove("out/fail-b"))
			require.Regexp(t, `passed .*resumed after .*FAILED EARLIER`, requireRun(t, name, 0, remaining))
		})
	}
}

func TestAFailureAfterTheLastTestRepeatsTheWholeCase(t *testing.T) {
	enterFakeCheckout(t)
	write(t, "out/fail-teardown", "")
	requireRun(t, "teardown", exitFailed, "first a b")
	require.NoError(t, os.Remove("out/fail-teardown"))
	requireRun(t, "teardown", 0, "first a b")
}

func TestASkippedTestHasNotPassed(t *testing.T) {
	for _, name := range []string{"go", "verbose"} {
		t.Run(name, func(t *testing.T) {
			enterFakeCheckout(t)
			write(t, "out/skip-a", "")
			require.Regexp(t, `skipped .*TestSecond\n\n0 passed, 0 failed, 1 skipped\n$`, requireRun(t, name, 0, "first a b"))
			require.Contains(t, requireRun(t, name, 0, "a b"), "0 passed, 0 failed, 1 skipped")
		})
	}
}

func TestACaseWithoutATestFails(t *testing.T) {
	enterFakeCheckout(t)
	require.Contains(t, requireRun(t, "empty", exitFailed, ""), "the case selects no test")
	require.Contains(t, requireRun(t, "silent", exitFailed, ""), "no result of TestFirst, TestSecond")
	t.Setenv("ONLY", "TestThird")
	require.Contains(t, requireRun(t, "gate", exitUsage, ""), "matches no test function")
	t.Setenv("ONLY", "TestSecond/c")
	require.Contains(t, requireRun(t, "gate", exitFailed, ""), "no subtest matches c")
}

func TestANarrowedRunDoesNotPassTheWholeCase(t *testing.T) {
	enterFakeCheckout(t)
	t.Setenv("ONLY", "TestSecond/b")
	requireRun(t, "go", 0, "b")
	t.Setenv("ONLY", "")
	requireRun(t, "go", 0, "first a b")
}

func TestATestOfTheSameNameInAnotherPackageIsNotSkipped(t *testing.T) {
	remaining := []function{{name: "TestConformance", file: "b/b_test.go"}}
	earlier := []testID{{"a", "TestConformance"}, {"a", "TestOther"}, {"b", "TestConformance/v1.2"}}
	require.Equal(t, `^TestConformance$/^v1\.2$|^TestOther$`, skipPattern(earlier, remaining))
}

func TestACaseRunsBesideTheLaterCases(t *testing.T) {
	enterFakeCheckout(t)
	out := requireRun(t, "idle foreground", exitFailed, "two")
	require.Contains(t, out, "the idle output")
	require.Contains(t, out, "1 passed, 1 failed")
}

func TestASearchDrawsANewSampleUnlessItIsGivenOne(t *testing.T) {
	enterFakeCheckout(t)
	var out bytes.Buffer
	for range 2 {
		require.Zero(t, command(fakeCases(), []string{"search"}, &out))
	}
	seeds := strings.Fields(read(t, "out/calls"))
	require.Len(t, seeds, 2)
	require.NotEqual(t, seeds[0], seeds[1])
	require.Contains(t, out.String(), "SEED="+seeds[1])
	t.Setenv("SEED", "7")
	requireRun(t, "search", 0, "7")
}

func TestAnInterruptedRunEndsItsChildrenAndResumes(t *testing.T) {
	self, err := os.Executable()
	require.NoError(t, err)
	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGKILL} {
		t.Run(signal.String(), func(t *testing.T) {
			enterFakeCheckout(t)
			write(t, "out/hang-b", "")
			var out bytes.Buffer
			runner := exec.CommandContext(t.Context(), self)
			runner.Env = append(os.Environ(), "FAKE_RUNNER=gate")
			runner.Stdout = &out
			require.NoError(t, runner.Start())
			until(t, "the first test is stored, and the last hangs", func() bool {
				stored, _ := os.ReadFile(journalFile)
				return bytes.Contains(stored, []byte("TestFirst")) && read(t, "out/calls") == "first\na\nb\n"
			})
			require.NoError(t, runner.Process.Signal(signal))
			require.Error(t, runner.Wait())
			if signal == syscall.SIGINT {
				require.Equal(t, exitInterrupted, runner.ProcessState.ExitCode())
				require.Regexp(t, `\ngo +interrupted .*\nafter +not run .*\n\n0 passed, 0 failed, 2 skipped\n$`, out.String())
			}

			lock, err := lockCase(t.Context(), "go", t.Output())
			require.NoError(t, err)
			require.NoError(t, lock.Close())
			require.FileExists(t, "out/cleaned", "the lock outlasts the cleanup")
			state, _ := exec.CommandContext(t.Context(), "ps", "-o", "state=", "-p", strings.TrimSpace(read(t, "out/child"))).Output()
			require.Regexp(t, `^\s*Z?\s*$`, string(state), "the child has ended")

			require.NoError(t, os.Remove("out/hang-b"))
			require.NotContains(t, requireRun(t, "gate", 0, "a b after"), "FAILED")
		})
	}
}

func until(t *testing.T, what string, holds func() bool) {
	t.Helper()
	observe.Until(t, 5*time.Minute, pollInterval, what, func(context.Context) error {
		if !holds() {
			return errors.New("not yet")
		}
		return nil
	})
}
