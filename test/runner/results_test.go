package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// commit commits every file, and returns the short name of the commit.
func commit(t *testing.T) string {
	t.Helper()
	const script = "git add -A && git -c user.name=test -c user.email=test@example.com commit -q -m test && git rev-parse --short HEAD"
	name, err := exec.CommandContext(t.Context(), "sh", "-c", script).Output()
	require.NoError(t, err)
	return strings.TrimSpace(string(name))
}

// enterClone changes to a clone of the checkout, as on a new host.
func enterClone(t *testing.T) {
	t.Helper()
	clone := t.TempDir()
	require.NoError(t, exec.CommandContext(t.Context(), "git", "clone", "-q", ".", clone).Run())
	t.Chdir(clone)
}

func TestFailedCasesRunFirstAndThenTheOldest(t *testing.T) {
	enterFakeCheckout(t)
	requireRun(t, "after", 0, "after")
	requireRun(t, "one", 0, "one")
	write(t, "out/fail-two", "")
	requireRun(t, "two", exitFailed, "two")

	write(t, "code", "edited")
	out := requireRun(t, "one two go after", exitFailed, "two first a b after one")
	require.Regexp(t, `\none +passed .*\ntwo +FAILED .*\ngo +passed .*\nafter +passed .*\n\n3 passed, 1 failed\n$`, out)
}

func TestAfterAnEditFailedTestsRunBeforeAnyPassIsRepeated(t *testing.T) {
	enterFakeCheckout(t)
	requireRun(t, "after", 0, "after")
	write(t, "out/fail-b", "")
	requireRun(t, "scenarios", exitFailed, "first a b")

	write(t, "code", "a wrong fix")
	requireRun(t, "after scenarios", exitFailed, "b after")
	require.NoError(t, os.Remove("out/fail-b"))
	write(t, "code", "a fix")
	requireRun(t, "after scenarios", 0, "b first a after")
	requireRun(t, "after scenarios", 0, "")
}

func TestAKeptPassIsNoPassOfTheEditedFiles(t *testing.T) {
	enterFakeCheckout(t)
	before := commit(t)
	write(t, "out/fail-b", "")
	requireRun(t, "after scenarios", exitFailed, "after first a b")
	require.NoError(t, os.Remove("out/fail-b"))
	write(t, "code", "a fix")
	commit(t)

	t.Setenv("KEEP", "1")
	require.Regexp(t, `\nafter +passed .*stored, from `+before+`\nscenarios +passed .*stored, from `+before, requireRun(t, "after scenarios", 0, "b"))
	require.Regexp(t, `\nscenarios +extended +passed +`+before+` .*THE PRODUCT`, requireRun(t, "-results scenarios", 0, ""))

	t.Setenv("KEEP", "")
	write(t, "code", "another edit")
	requireRun(t, "scenarios", 0, "first a b")
}

func TestARemovedTestDoesNotKeepItsCaseOutdated(t *testing.T) {
	enterFakeCheckout(t)
	requireRun(t, "scenarios", 0, "first a b")
	write(t, "fake/fake_test.go", strings.Replace(fakeTests, `t.Run("b"`, `// t.Run("b"`, 1))
	requireRun(t, "scenarios", 0, "first a")
	requireRun(t, "scenarios", 0, "")
	requireRun(t, "-results scenarios", 0, "")
	require.NotContains(t, read(t, savedFile), "TestSecond/b")
}

func TestTheTableMarksWhatHasChangedSinceAResult(t *testing.T) {
	for file, want := range map[string]string{
		"out/image.tar":       nothingChanged,
		savedFile:             nothingChanged,
		"README.md":           testsChanged,
		"test/helper":         testsChanged,
		"fake/new_test.go":    testsChanged,
		"fake/testdata/a.txt": testsChanged,
		"code":                productChanged,
		"go.sum":              productChanged,
		"manifests/role.yaml": productChanged,
	} {
		t.Run(file, func(t *testing.T) {
			enterFakeCheckout(t)
			name := commit(t)
			requireRun(t, "two", 0, "two")
			write(t, file, "edited")
			require.Regexp(t, `\none +landing +not run *\ntwo +landing +passed +`+name+` +\d{4}-\d\d-\d\d +`+want+` *\n`, requireRun(t, "-results landing", 0, ""))
		})
	}
}

func TestAReleaseNeedsEveryPassOnItsOwnFiles(t *testing.T) {
	enterFakeCheckout(t)
	requireRun(t, "landing go", 0, "one two first a b")
	require.Contains(t, requireRun(t, "-results gate", 0, ""), "A release needs a pass on these files of after:")
	requireRun(t, "gate", 0, "after")
	require.Contains(t, requireRun(t, "-results gate", 0, ""), "have passed on these files")
	write(t, "test/helper", "edited")
	require.Contains(t, requireRun(t, "-results gate", 0, ""), "A release needs a pass on these files of one, two, go and 1 more:")
}

func TestANarrowedRunIsNotInTheTable(t *testing.T) {
	enterFakeCheckout(t)
	t.Setenv("ONLY", "TestFirst")
	requireRun(t, "go", 0, "first")
	require.Regexp(t, `\ngo +gate +not run`, requireRun(t, "-results go", 0, ""))
}

func TestSavedResultsReachANewClone(t *testing.T) {
	enterFakeCheckout(t)
	tested := commit(t)
	write(t, "out/fail-b", "")
	requireRun(t, "landing after scenarios", exitFailed, "one two after first a b")
	table := requireRun(t, "-results landing after scenarios", 0, "")
	require.Regexp(t, `\nscenarios +extended +FAILED +`+tested+` .* nothing +b\n`, table)
	commit(t)

	enterClone(t)
	saved := read(t, savedFile)
	require.Equal(t, table, requireRun(t, "-results landing after scenarios", 0, ""))
	require.Equal(t, saved, read(t, savedFile))
	requireRun(t, "after scenarios", 0, "b")
	requireRun(t, "landing", 0, "one two") // CI believes no saved result
}
