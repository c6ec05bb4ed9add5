package operation_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/operation"
)

func TestAShellReadsTheValuesOfAPrintedCommandAsText(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"chain:v2", "a b", "it's", `"$HOME"`, "a;b", "a\nb", "{{x}}", "*", "~"} {
		line := operation.Get(operation.Recover).CommandLine(operation.Values{operation.ParamImage: text})
		out, err := exec.CommandContext(t.Context(), "sh", "-c", `printf '%s|' `+line).Output()
		require.NoError(t, err, line)
		require.Equal(t, []string{"recover", "--image", text, ""}, strings.Split(string(out), "|"), line)
	}
}
