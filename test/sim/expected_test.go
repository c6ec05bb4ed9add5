//go:build sim

package sim

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

// failuresDir has the stored histories that must still violate an invariant.
const failuresDir = "testdata/failures"

// expectedFailure is a known violation, and the reason why it remains.
type expectedFailure struct {
	Invariant Invariant
	Reason    string
}

// expectedFailures are by the name of the history. Those of failuresDir join these seeds of make test-sim.
var expectedFailures = map[string]expectedFailure{
	"240": {NoHalt, "A forgotten standby connects the nodes during a roll. Once the user stops it, their outdated addresses divide them."},
	"405": {Restartable, "The user restores current data to a node that has diverged below an upgrade's height, and so has kept the old binary."},
	"506": {Restartable, "See unregistered-image-of-a-later-upgrade."},
	"555": {NoHalt, "See standby-before-a-halt-1."},
	"612": {NoDeadEnd, "A limit of the simulator. The advice needs rollcall-node or a new operator key, and its user can supply neither."},
	"655": {NoHalt, "See standby-before-a-halt-1."},
	"726": {NoHalt, "An open fault. A damaged node divides a line of peers, and recover restarts the others in vain before it fails."},
	"884": {NoJail, "See outage-and-upgrade-1."},
}

var failureText = regexp.MustCompile(`^violates (.+)\nreason: ((?s).+)\n$`)

// expectFailure registers a file of failuresDir.
func expectFailure(name string, s storedHistory) error {
	match := failureText.FindStringSubmatch(s.expected)
	if match == nil {
		return fmt.Errorf(`%s: the lines "violates INVARIANT" and "reason: TEXT" must follow "expected:"`, s.path)
	}
	expectedFailures[name] = expectedFailure{Invariant(match[1]), match[2]}
	return nil
}

// mismatch returns how the result of a history differs from the failure; empty if it does not.
func (e expectedFailure) mismatch(v *Violation) string {
	switch {
	case v == nil:
		return fmt.Sprintf("no longer violates %s; if that is fixed, move it to %s and record its outcome", e.Invariant, storedDir)
	case v.Invariant != e.Invariant:
		return fmt.Sprintf("should violate %s, but violates %s", e.Invariant, v)
	}
	return ""
}

// isExpected reports whether a history is an expected failure, and requires that failure.
func (s *suite) isExpected(name string, v *Violation) bool {
	s.t.Helper()
	e, expected := expectedFailures[name]
	if !expected {
		return false
	}
	if mismatch := e.mismatch(v); mismatch != "" {
		s.t.Errorf("SEED=%s %s", name, mismatch)
	} else {
		fmt.Printf("SEED=%s is an expected failure of %s: %s\n", name, e.Invariant, e.Reason)
	}
	return true
}

func TestAnExpectedFailureNeedsItsViolationAndAReason(t *testing.T) {
	e := expectedFailure{Invariant: NoHalt}
	require.Empty(t, e.mismatch(&Violation{Invariant: NoHalt}))
	require.Contains(t, e.mismatch(nil), "no longer violates")
	require.Contains(t, e.mismatch(&Violation{Invariant: OneSigner}), "but violates I1")
	require.Error(t, expectFailure("unexplained", storedHistory{expected: "violates I2 (no halt)\n"}))
}
