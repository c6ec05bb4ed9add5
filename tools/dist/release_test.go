package main

import (
	goversion "go/version"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"
)

func TestReleaseNotesAreOneSectionOfTheChangelog(t *testing.T) {
	t.Parallel()
	notes, err := exec.CommandContext(t.Context(), "./notes.sh", "v1.0.0-rc.1").Output()
	require.NoError(t, err)
	changelog, err := os.ReadFile("../../CHANGELOG.md")
	require.NoError(t, err)
	require.NotEmpty(t, strings.TrimSpace(string(notes)))
	require.Contains(t, string(changelog), "## Unreleased\n"+string(notes)+"\n## ", "the whole section")
	require.NotContains(t, string(notes), "Semantic versioning", "the introduction")
	require.NotRegexp(t, `(?m)^## `, string(notes))

	message, err := exec.CommandContext(t.Context(), "./notes.sh", "v0.0.9").CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(message), `no section "## 0.0.9"`)
}

// "go install PACKAGE@VERSION" refuses a module with either directive.
func TestGoInstallAcceptsTheModule(t *testing.T) {
	t.Parallel()
	module, err := os.ReadFile("../../go.mod")
	require.NoError(t, err)
	require.NotRegexp(t, `(?m)^(replace|exclude)\b`, string(module))
}

func TestDistRefusesBadSettingsAndKeepsOtherFiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "notes.txt")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	for image, want := range map[string]string{
		"registry.example.com/rollcall:v1": "without a tag",
		"ghcr.io/Team/rollcall":            "in lowercase",
		"localhost:5000/team/rollcall":     "is not empty",
	} {
		cmd := exec.CommandContext(t.Context(), "./dist.sh")
		cmd.Env = append(cmd.Environ(), "VERSION=v1.2.3", "DIST="+dir, "IMAGE="+image)
		message, err := cmd.CombinedOutput()
		require.Error(t, err)
		require.Contains(t, string(message), want)
		require.FileExists(t, file)
	}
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
				if strings.HasPrefix(target, "test-") {
					continue // test/runner checks these, which can name a case of its table
				}
				require.Contains(t, string(makefile), "\n"+target+":", "%s calls make %s", path, target)
			}
		}
	}
}

// Argo CD, Tilt and the older Kubernetes releases come only from conda-forge, and several suites use them.
func TestEveryNightlySuiteHasMicromamba(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../.github/workflows/nightly.yaml")
	require.NoError(t, err)
	type step struct{ Uses, If string }
	var workflow struct {
		Jobs map[string]struct{ Steps []step }
	}
	require.NoError(t, yaml.Unmarshal(text, &workflow))
	steps := workflow.Jobs["suite"].Steps
	i := slices.IndexFunc(steps, func(s step) bool { return strings.HasPrefix(s.Uses, "mamba-org/setup-micromamba@") })
	require.NotEqual(t, -1, i, "no step installs micromamba")
	require.Empty(t, steps[i].If, "only some suites get micromamba")
}

// actions/setup-go installs the toolchain of the top go.mod and sets GOTOOLCHAIN=local, so a module
// that requires a newer Go fails only on GitHub.
func TestOneGoVersionBuildsAllModulesInEveryWorkflowAndImage(t *testing.T) {
	t.Parallel()
	repository := os.DirFS("../..")
	read := func(name string) string {
		text, err := fs.ReadFile(repository, name)
		require.NoError(t, err)
		return string(text)
	}
	statement := regexp.MustCompile(`(?m)^(?:go |toolchain go|ARG GO_VERSION=)(\S+)$`)
	version := func(name string) string {
		all := statement.FindAllStringSubmatch(read(name), -1)
		require.NotEmpty(t, all, name)
		return all[len(all)-1][1] // a toolchain line follows the go line, and overrides it
	}
	want := version("go.mod")
	require.Regexp(t, `^\d+\.\d+\.\d+$`, want)
	require.NoError(t, fs.WalkDir(repository, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case slices.Contains([]string{".git", "bin", "out", "dist"}, name) && entry.IsDir():
			return fs.SkipDir
		case entry.Name() == "go.mod":
			assert.LessOrEqual(t, goversion.Compare("go"+version(name), "go"+want), 0, "%s requires a newer Go than %s", name, want)
		case entry.Name() == "Dockerfile":
			assert.Equal(t, want, version(name), name)
		case strings.HasPrefix(name, ".github/") && !entry.IsDir():
			text := read(name)
			assert.Equal(t, strings.Count(text, "uses: actions/setup-go@"), strings.Count(text, "go-version-file: go.mod"), name)
		}
		return nil
	}))
}
