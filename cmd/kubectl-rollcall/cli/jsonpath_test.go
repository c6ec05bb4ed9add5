package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestJSONPathSelectsFromTheJSONOutput(t *testing.T) {
	t.Parallel()
	var output outputFlag
	require.NoError(t, output.Set("jsonpath={.height} {.validators[*].name}{.missing}"))
	require.True(t, output.isStructured())
	var text strings.Builder
	require.NoError(t, output.encode(&text, liveStatus{Height: 123456789, Validators: []liveValidator{{Name: "a"}, {Name: "b"}}}))
	require.Equal(t, "123456789 a b", text.String())
	require.ErrorContains(t, output.Set("jsonpath={.height"), "unclosed action")
}
