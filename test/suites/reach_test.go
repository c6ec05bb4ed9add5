package suites

import (
	"go/build/constraint"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const root = "../.."

var (
	testFunction = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz)\w*)\(\w+ \*testing\.[TF]\)`)
	buildLine    = regexp.MustCompile(`(?m)^//go:build .*$`)
	// runner matches a command that supports SELECTION=1.
	runner = regexp.MustCompile(`^(\w+=("[^"]*"|\S*) +)*test/(gotest|\w+/run|chains)\.sh\b`)
)

// notTests are the build tags of functions that have the form of a test, with the command that runs them.
var notTests = map[string]string{
	"bench":   "make bench measures",
	"mutants": "make test-mutants replays single histories of the simulator",
	"record":  "go test -tags record renews testdata",
}

func TestEveryTestIsReachedByASuite(t *testing.T) {
	t.Parallel()
	functions, selections := findFunctions(t), findSelections(t, "", strings.Fields(output(t, "make --silent list-suites"))...)
	for _, f := range functions {
		reached := slices.ContainsFunc(selections, func(s selection) bool { return s.reaches(f) })
		assert.True(t, reached || isNoTest(f), "no suite of the Makefile runs %s in %s", f.name, f.dir)
	}
	for _, s := range selections {
		assert.True(t, slices.ContainsFunc(functions, s.reaches), "a command of make %s selects no test: %+v", s.suite, s)
	}
}

// CI runs these suites in two parts. The long suites would hide a test that both parts omit.
func TestThePartsOfCIReachEveryUnitAndSimulatorTest(t *testing.T) {
	t.Parallel()
	parts := slices.Concat(findSelections(t, "quick", "test-unit", "test-sim-ci"), findSelections(t, "rest", "test-unit", "test-sim-ci"))
	whole := findSelections(t, "", "test-sim")
	for _, f := range findFunctions(t) {
		reaches := func(s selection) bool { return s.reaches(f) }
		if f.constraint == nil || slices.ContainsFunc(whole, reaches) {
			assert.True(t, slices.ContainsFunc(parts, reaches), "make test-ci does not run %s in %s", f.name, f.dir)
		}
	}
}

func isNoTest(f function) bool {
	return f.constraint != nil && !f.constraint.Eval(func(tag string) bool { return notTests[tag] == "" })
}

func findFunctions(t *testing.T) (all []function) {
	t.Helper()
	repository := os.DirFS(root)
	require.NoError(t, fs.WalkDir(repository, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", "bin", "out", "dist"}, name):
			return fs.SkipDir
		case name == "Makefile" || path.Ext(name) == ".sh": // the cache of go test sees only what this process reads
			_, err := fs.Stat(repository, name)
			return err
		case !strings.HasSuffix(name, "_test.go"):
			return nil
		}
		source, err := fs.ReadFile(repository, name)
		f := function{dir: path.Dir(name), module: moduleOf(repository, path.Dir(name))}
		if line := buildLine.Find(source); line != nil {
			f.constraint, err = constraint.Parse(string(line))
		}
		for _, match := range testFunction.FindAllSubmatch(source, -1) {
			f.name = string(match[1])
			all = append(all, f)
		}
		return err
	}))
	require.NotEmpty(t, all)
	return all
}

func moduleOf(repository fs.FS, dir string) string {
	if _, err := fs.Stat(repository, path.Join(dir, "go.mod")); err == nil || dir == "." {
		return dir
	}
	return moduleOf(repository, path.Dir(dir))
}

// findSelections returns what the suites select with a value of the Makefile's variable PART.
func findSelections(t *testing.T, part string, suites ...string) (all []selection) {
	t.Helper()
	for _, suite := range suites {
		for command := range strings.Lines(strings.ReplaceAll(output(t, "make --dry-run PART="+part+" "+suite), "\\\n", " ")) {
			if !runner.MatchString(command) {
				continue
			}
			for line := range strings.Lines(output(t, command)) {
				fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
				require.Equal(t, "selection", fields[0], "%s does not support SELECTION=1", command)
				all = append(all, parseSelection(suite, fields[1], fields[2:]))
			}
		}
	}
	require.NotEmpty(t, all)
	return all
}

// output runs a command without the variables with which a user narrows a suite.
func output(t *testing.T, command string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "bash", "-c", command)
	cmd.Dir, cmd.Env, cmd.Stderr = root, []string{"SELECTION=1", "PATH=" + os.Getenv("PATH")}, t.Output()
	text, err := cmd.Output()
	require.NoError(t, err, command)
	return string(text)
}
