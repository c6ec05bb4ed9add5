package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReleaseNotesAreOneSectionOfTheChangelog(t *testing.T) {
	t.Parallel()
	notes, err := exec.CommandContext(t.Context(), "./notes.sh", "v0.2.0").Output()
	require.NoError(t, err)
	require.Contains(t, string(notes), "1922415")
	require.NotRegexp(t, `(?m)^## `, string(notes))

	message, err := exec.CommandContext(t.Context(), "./notes.sh", "v0.0.9").CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(message), `no section "## 0.0.9"`)
}

// actionlint does not know the Makefile.
func TestTheGitHubWorkflowsCallExistingTargets(t *testing.T) {
	t.Parallel()
	makefile, err := os.ReadFile("../../Makefile")
	require.NoError(t, err)
	workflows, err := filepath.Glob("../../.github/workflows/*.yaml")
	require.NoError(t, err)
	require.NotEmpty(t, workflows)
	calls := regexp.MustCompile(`(?m)^[^#\n]*\bmake (?:--silent )?([a-z0-9 -]+)`)
	for _, path := range workflows {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		matches := calls.FindAllStringSubmatch(string(text), -1)
		require.NotEmpty(t, matches, path)
		for _, match := range matches {
			for target := range strings.FieldsSeq(match[1]) {
				require.Contains(t, string(makefile), "\n"+target+":", "%s calls make %s", path, target)
			}
		}
	}
}
