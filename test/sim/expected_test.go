//go:build sim

package sim

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// failuresDir has the stored histories that must still violate an invariant.
const failuresDir = "testdata/failures"

// expectedFailure is a known violation, and the reason why it remains.
type expectedFailure struct {
	Invariant Invariant
	// Cause is the beginning of the violation's causeOf.
	Cause  string
	Reason string
}

// expectedFailures are the files of failuresDir, by name.
var expectedFailures = map[string]expectedFailure{}

var failureText = regexp.MustCompile(`^violates (.+)\ncause: (.+)\nreason: ((?s).+)\n$`)

// expectFailure registers a file of failuresDir.
func expectFailure(name string, s storedHistory) error {
	match := failureText.FindStringSubmatch(s.expected)
	if match == nil {
		return fmt.Errorf(`%s: the lines "violates INVARIANT", "cause: TEXT" and "reason: TEXT" must follow "expected:"`, s.path)
	}
	expectedFailures[name] = expectedFailure{Invariant(match[1]), match[2], match[3]}
	return nil
}

// namesAndNumbers captures the numbers that belong to a cause: those of a validator or a binary, and a count of zero.
var namesAndNumbers = regexp.MustCompile(`\b(validator-\d+|v\d+|0)\b|\d+`)

// causeOf returns the message of a violation with N in place of its heights, times and counts.
func causeOf(v *Violation) string {
	return namesAndNumbers.ReplaceAllStringFunc(v.Message, func(text string) string {
		if namesAndNumbers.FindStringSubmatch(text)[1] != "" {
			return text
		}
		return "N"
	})
}

// mismatch returns how the result of a history differs from the failure; empty if it does not.
func (e expectedFailure) mismatch(v *Violation) string {
	switch {
	case v == nil:
		return fmt.Sprintf("no longer violates %s; if that is fixed, move it to %s and record its outcome", e.Invariant, storedDir)
	case v.Invariant != e.Invariant:
		return fmt.Sprintf("should violate %s, but violates %s", e.Invariant, v)
	case !strings.HasPrefix(causeOf(v), e.Cause):
		return fmt.Sprintf("violates %s for another cause\nexpected: %s\nactual:   %s", e.Invariant, e.Cause, causeOf(v))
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

func TestAnExpectedFailureNeedsItsViolationAndItsCause(t *testing.T) {
	jailing := func(validator, inRestarts, unexplained int) *Violation {
		return &Violation{NoJail, fmt.Sprintf("validator-%d is jailed after missing %d blocks in restarts and %d for none", validator, inRestarts, unexplained)}
	}
	e := expectedFailure{Invariant: NoJail, Cause: "validator-2 is jailed after missing N blocks in restarts and 0 for none"}
	require.Empty(t, e.mismatch(jailing(2, 40, 0)))
	require.Empty(t, e.mismatch(jailing(2, 105, 0)))
	require.Contains(t, e.mismatch(jailing(2, 40, 21)), "another cause")
	require.Contains(t, e.mismatch(jailing(3, 40, 0)), "another cause")
	require.Contains(t, e.mismatch(nil), "no longer violates")
	require.Contains(t, e.mismatch(&Violation{Invariant: OneSigner}), "but violates I1")
	require.Error(t, expectFailure("no cause", storedHistory{expected: "violates I2 (no halt)\nreason: A limit.\n"}))
	require.Error(t, expectFailure("no reason", storedHistory{expected: "violates I2 (no halt)\ncause: the chain halts\n"}))
}
