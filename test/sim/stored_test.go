//go:build sim

package sim

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aymanbagabas/go-udiff"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/history"
)

var (
	record  = flag.Bool("record", false, "rewrite the expected outcomes of the stored histories")
	storeAs = flag.String("store", "", "store the history of -replay under this name")
)

const (
	storedDir    = "testdata/histories"
	expectedMark = "\nexpected:\n"
)

// storedHistory is a file with the text of history.Format, expectedMark, and the text of an Outcome.
type storedHistory struct{ path, text, expected string }

// stored are the scenarios that have a file, by name.
var stored = map[string]storedHistory{}

// loadStored adds the stored histories to the scenarios.
func loadStored() error {
	return errors.Join(loadDir(failuresDir, expectFailure), loadDir(storedDir, func(name string, s storedHistory) error {
		stored[name] = s
		return nil
	}))
}

func loadDir(dir string, register func(name string, s storedHistory) error) error {
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, file := range files {
		name, ok := strings.CutSuffix(file.Name(), ".txt")
		if !ok {
			continue
		}
		s, err := readStored(filepath.Join(dir, file.Name()))
		if err != nil {
			return err
		}
		h, err := history.Parse(s.text)
		if err != nil {
			return fmt.Errorf("%s: %w", s.path, err)
		}
		if err := register(name, s); err != nil {
			return err
		}
		addScenarios(map[string]history.History{name: h})
	}
	return nil
}

func readStored(path string) (storedHistory, error) {
	raw, err := os.ReadFile(path)
	text, expected, _ := strings.Cut(string(raw), expectedMark)
	return storedHistory{path, text, expected}, err
}

func (s storedHistory) write(expected string) error {
	return os.WriteFile(s.path, []byte(s.text+expectedMark+expected), 0o644)
}

// difference returns a unified diff from the expected outcome to another one; empty if they are equal.
func (s storedHistory) difference(o Outcome) string {
	return udiff.Unified(s.path, "this run", s.expected, o.String())
}

// checkStored compares an outcome with the stored one, or records it. A violation is never recorded.
func checkStored(t *testing.T, name string, o Outcome) {
	t.Helper()
	s, ok := stored[name]
	switch {
	case !ok || o.Violated != "" || s.difference(o) == "":
	case *record:
		require.NoError(t, s.write(o.String()))
		fmt.Println("recorded", s.path)
	default:
		t.Errorf("SEED=%s has another outcome\n%s\n%sif the change is intended, run: make test-sim ONLY=%[1]s RECORD=1", name, scenarios[name], s.difference(o))
	}
}

// store writes a new history. It has no expected outcome, so it fails until one is recorded.
func store(t *testing.T, name string, h history.History) {
	t.Helper()
	_, exists := scenarios[name]
	require.False(t, exists, "a scenario is already named %s", name)
	s := storedHistory{path: filepath.Join(storedDir, name+".txt"), text: history.Format(h)}
	_, err := history.Parse(s.text)
	require.NoError(t, err, "an action that a test file defines cannot be stored")
	require.NoError(t, s.write(""))
	fmt.Printf("stored %s; once it has no violation, run: make test-sim ONLY=%s RECORD=1\n", s.path, name)
}

func TestNoHistoryIsStoredTwice(t *testing.T) {
	names := map[string]string{}
	for name := range stored {
		text := history.Format(scenarios[name])
		require.Empty(t, names[text], "%s is the same history", name)
		names[text] = name
	}
}

func TestARefusalDiffersFromAStoredSuccess(t *testing.T) {
	roll := on(history.RollOne, 2)
	h := scenario(history.Setup{}, roll)
	s := storedHistory{path: filepath.Join(t.TempDir(), "roll.txt"), text: history.Format(h)}
	require.NoError(t, s.write(judge(t, h).Outcome.String()))
	s, err := readStored(s.path)
	require.NoError(t, err)
	require.Empty(t, s.difference(judge(t, h).Outcome))
	refused := judge(t, scenario(history.Setup{}, action{Kind: history.HidePeers, N: 600}, roll))
	require.Contains(t, s.difference(refused.Outcome), "-exit 0: roll validator-2\n+exit 5: roll validator-2\n")
}
