package kubetest

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

// Shell runs a command line as a user would paste it, with the administrator's kubeconfig. It returns the output.
func (cp *ControlPlane) Shell(t testing.TB, line string) string {
	t.Helper()
	shell := exec.CommandContext(t.Context(), "bash", "-o", "pipefail", "-c", line)
	shell.Env = append(os.Environ(), "KUBECONFIG="+cp.Kubeconfig())
	out, err := shell.CombinedOutput()
	require.NoError(t, err, "%s\n%s", line, out)
	return string(out)
}
