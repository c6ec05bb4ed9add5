package probe

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func selectMutant(t *testing.T, id string) {
	t.Helper()
	before := selected
	t.Cleanup(func() { selected = before })
	selected = id
}

func TestOnlyTheSelectedMutantChangesAValue(t *testing.T) {
	values := func() []any {
		return []any{
			Negate("m", true), Never("m", true), Less("m", 1, 1), AtMost("m", 1, 1), Greater("m", 1, 1), AtLeast("m", 1, 1),
			Min("m", 6, 2), Max("m", 6, 2), Add("m", 6, 2), Subtract("m", 6, 2), Multiply("m", 6, 2), Divide("m", 6, 2),
		}
	}
	selectMutant(t, "another")
	require.Equal(t, []any{true, true, false, true, false, true, 2, 6, 8, 4, 12, 3}, values())
	require.Zero(t, Multiply("m", 6, 0))
	selectMutant(t, "m")
	require.Equal(t, []any{false, false, true, false, true, false, 6, 2, 4, 8, 3, 12}, values())
}

func TestConnectivesShortCircuitAsTheirSelectedVersion(t *testing.T) {
	for _, a := range []bool{false, true} {
		for _, b := range []bool{false, true} {
			check := func(connective func(string, bool, func() bool) bool, want, evaluates bool) {
				evaluated := false
				require.Equal(t, want, connective("m", a, func() bool { evaluated = true; return b }), "%q %t %t", selected, a, b)
				require.Equal(t, evaluates, evaluated, "%q %t %t", selected, a, b)
			}
			selectMutant(t, "")
			check(And, a && b, a)
			check(Or, a || b, !a)
			selectMutant(t, "m")
			check(And, a || b, !a)
			check(Or, a && b, a)
		}
	}
}

func TestARecordingReportsADifferenceAgainAfterOtherOutput(t *testing.T) {
	out, err := os.Create(filepath.Join(t.TempDir(), "out"))
	require.NoError(t, err)
	defer func() { require.NoError(t, out.Close()) }()
	recorder = reporter{out: out, counts: map[string]uint{}}
	selectMutant(t, Record)
	for range 5 {
		require.False(t, Less("differs", 1, 1))
		require.True(t, Less("same", 1, 2))
	}
	fmt.Fprintln(out, "next test")
	Less("differs", 1, 1)
	text, err := os.ReadFile(out.Name())
	require.NoError(t, err)
	require.Equal(t, "=== DIFFERS differs 1\n=== DIFFERS differs 1\n=== DIFFERS differs 2\nnext test\n=== DIFFERS differs 1\n", string(text))
}
