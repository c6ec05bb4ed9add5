//go:build sim

package sim

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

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
	exemptMark   = "exempt: "
	// maxAsserted keeps a history to its point. Each further line would be one that a correct fix may change.
	maxAsserted = 2
)

// storedHistory is a file with the text of history.Format, expectedMark, and some lines of its Outcome.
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

// point returns what a history asserts unless its author chooses another line: the final state, and the exit
// code of the last command if there are at most two. It also lists the exemptions that the history may use.
func point(o Outcome) string {
	var text string
	if n := len(o.Commands); n > 0 && n <= 2 && strings.HasPrefix(o.Commands[n-1].Status, "exit") {
		text = fmt.Sprintf("%s: %s\n", o.Commands[n-1].Status, o.Commands[n-1].Command)
	}
	text += "at the end: " + o.Final + "\n"
	for _, exemption := range o.Exemptions {
		text += exemptMark + exemption + "\n"
	}
	return text
}

// difference describes how an outcome misses the point of the history; empty if it does not.
func (s storedHistory) difference(o Outcome) string {
	expected, actual := slices.Collect(strings.Lines(s.expected)), slices.Collect(strings.Lines(o.String()))
	var text string
	asserted := 0
	for _, line := range expected {
		if strings.HasPrefix(line, exemptMark) {
			continue
		}
		asserted++
		if !slices.Contains(actual, line) {
			text += "missing: " + line
		}
	}
	for _, line := range actual {
		if strings.HasPrefix(line, exemptMark) && !slices.Contains(expected, line) {
			text += "unexpected: " + line
		}
	}
	if asserted == 0 || asserted > maxAsserted {
		text += fmt.Sprintf("the file must assert 1 to %d lines of the outcome, and has %d\n", maxAsserted, asserted)
	}
	return text
}

// misplacement describes the faults of a scenario that have hit nothing, or that count effects; empty if there are none.
func misplacement(h history.History, r Result) string {
	switch {
	case len(r.Misses) > 0:
		return "has a fault that hits nothing:\n" + strings.Join(r.Misses, "\n")
	case h.CountsEffects():
		return "places a fault by the number of an effect; use its name:\n" + r.Named.String()
	}
	return ""
}

// checkScenario checks that each fault has hit, and that a stored history makes its point. A violation is never recorded.
func checkScenario(t *testing.T, name string, r Result) {
	t.Helper()
	h, isScenario := scenarios[name]
	_, mustFail := expectedFailures[name]
	if !isScenario || r.Violation != nil && !mustFail {
		return
	}
	if problem := misplacement(h, r); problem != "" {
		t.Errorf("SEED=%s %s", name, problem)
		return
	}
	s, ok := stored[name]
	switch {
	case !ok || s.difference(r.Outcome) == "":
	case *record:
		require.NoError(t, s.write(point(r.Outcome)))
		fmt.Println("recorded", s.path)
	default:
		t.Errorf("SEED=%s has another outcome\n%s\n%s\n%sif the change is intended, edit %s, or run: make test-sim ONLY=%[1]s RECORD=1",
			name, h, r.Outcome, s.difference(r.Outcome), s.path)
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
	success := judge(t, h).Outcome
	require.NoError(t, s.write(point(success)))
	s, err := readStored(s.path)
	require.NoError(t, err)
	require.Empty(t, s.difference(success))
	refused := judge(t, scenario(history.Setup{}, action{Kind: history.HidePeers, N: 600}, roll))
	require.Contains(t, s.difference(refused.Outcome), "missing: exit 0: roll validator-2\n")
}

func TestAStoredHistoryAssertsOnlyItsPoint(t *testing.T) {
	s := storedHistory{expected: "at the end: ready\nexempt: a pause\n"}
	require.Empty(t, s.difference(Outcome{Final: ready, Commands: []Exit{{"roll", "exit 5"}}, Exemptions: []string{"a pause"}}))
	require.Empty(t, s.difference(Outcome{Final: ready}), "a fix may make an exemption unnecessary")
	require.Equal(t, "missing: at the end: ready\n", s.difference(Outcome{Final: "halted"}))
	require.Equal(t, "unexpected: exempt: a halt\n", s.difference(Outcome{Final: ready, Exemptions: []string{"a halt"}}))
	require.Contains(t, storedHistory{}.difference(Outcome{Final: ready}), "must assert")
}

func TestAFaultThatHitsNothingFailsAScenario(t *testing.T) {
	const deletion, otherDeletion = "delete the pod of validator-2", "delete the pod of validator-3"
	roll, crash := on(history.RollOne, 2), on(history.CrashNode, 1)
	for name, c := range map[string]struct {
		actions []action
		want    string
	}{
		"both hit":           {[]action{roll.killedAt(deletion), crash.at(deletion, 0)}, "^$"},
		"a kill":             {[]action{roll.killedAt(otherDeletion)}, "the command has not sent that effect.*" + deletion},
		"a repetition":       {[]action{roll.killedAt(deletion + " #2")}, "the command has not sent that effect"},
		"a fault":            {[]action{roll, crash.at(otherDeletion, 0)}, "the previous command has not sent that effect"},
		"an ended command":   {[]action{roll, on(history.Reapply, 0), crash.at(deletion, 0)}, "had already ended"},
		"a pod that is gone": {[]action{on(history.DeletePod, 8)}, "no target"},
		"a number":           {[]action{roll.killedAfter(1)}, `use its name:(?s).*killed after ".* the lock"`},
	} {
		h := scenario(history.Setup{}, c.actions...)
		require.Regexp(t, c.want, misplacement(h, playWith(t, h, Options{Unsettled: true})), name)
	}
}

// `EXTRA_WRITES=1 ONLY=. run.sh` checks all scenarios.
func TestAnExtraWriteChangesNoStoredHistory(t *testing.T) {
	for _, name := range []string{"lagging-relay", "panic-after-a-release", "keyless-rollback-during-a-pause"} {
		h := named(t, name)
		usual, changed := judge(t, h), playWith(t, h, Options{Progress: true, ExtraWrites: true})
		require.Greater(t, len(changed.Trace), len(usual.Trace), "%s has no extra write", name)
		require.Empty(t, changed.Misses, name)
		require.Equal(t, usual.Outcome, changed.Outcome, name)
		require.Equal(t, usual.Duration, changed.Duration, name)
	}
}
