package step_test

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/step"
)

// What is accepted is a plain number within its limits, and nothing else.
func FuzzValidators(f *testing.F) {
	for _, s := range []string{"5", "", "0", "05", "+5", "5.0", "1e2", "1000", "1001", "5; rm -rf /", "٥", "5\n"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		var v step.ValidatorCount
		if v.UnmarshalText([]byte(s)) != nil {
			require.Zero(t, v)
			return
		}
		require.Equal(t, s, strconv.Itoa(int(v)))
		require.True(t, v >= 1 && v <= 1000)
	})
}
