package operation_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/operation"
)

func TestAtOnceIsANumberOrAuto(t *testing.T) {
	t.Parallel()
	var a operation.RestartLimit
	for text, want := range map[string]string{"3": "3", "0": "0", "auto": "auto", " Auto\n": "auto"} {
		require.NoError(t, a.Set(text))
		require.Equal(t, want, a.String())
	}
	for _, text := range []string{"", "all", "2.5", "99999999999"} {
		require.EqualError(t, a.Set(text), "must be a whole number or auto", text)
	}
}
