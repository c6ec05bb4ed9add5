package demo

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProgress(t *testing.T) {
	t.Parallel()
	const start = `set -euo pipefail; . ./progress.sh; trap 'report_exit $?' EXIT; trap 'exit 130' INT
		start_log "$1"; phase building "about 3 min"; echo downloading; phase starting; echo applied >&2; `
	const phases = "==> TIME building (about 3 min)\n==> TIME starting\n"
	for name, c := range map[string]struct {
		end, want string
		code      int
	}{
		"a success prints phases, notes and results": {"note hello; stop_log; echo result", "    note: hello\nresult\n", 0},
		"a failure prints the log of its phase": {"(exit 7)", "    applied\nerror: starting failed\ncause: see above; the whole log is LOG\n" +
			"next:  fix the cause and run the same command, or make down to remove the demo\n", 7},
		"an interruption prints no log": {"exit 130", "\ninterrupted: starting\n" +
			"next:  run the same command to continue, or make down to remove the demo\n", 130},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file := filepath.Join(t.TempDir(), "out", "demo.log")
			cmd := exec.CommandContext(t.Context(), "bash", "-c", start+c.end, "bash", file)
			out, err := cmd.CombinedOutput()
			require.Equal(t, c.code, cmd.ProcessState.ExitCode(), "%v: %s", err, out)
			got := regexp.MustCompile(`\d+:\d\d`).ReplaceAllString(strings.ReplaceAll(string(out), file, "LOG"), "TIME")
			require.Equal(t, phases+c.want, got)
			logged, err := os.ReadFile(file)
			require.NoError(t, err)
			require.Regexp(t, `building .*\ndownloading\n.* starting\napplied\n`, string(logged))
		})
	}
}
