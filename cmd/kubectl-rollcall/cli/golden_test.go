package cli

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/test/golden"
	"github.com/rollcall-dev/rollcall/test/observe"
)

// generatedName matches the random suffix of a run's name.
var generatedName = regexp.MustCompile(`\b(recover|roll|scale|scale-up|scale-down|verify)-[b-z2-9]{5}\b`)

// transcript runs a command line against a cluster, and returns what a user sees in a pipe.
func transcript(t *testing.T, kubeconfig, line string) string {
	t.Helper()
	var out observe.Output
	fmt.Fprintln(&out, "$ kubectl rollcall", line)
	root := Command()
	root.SetOut(&out)
	root.SetErr(&out)
	root.SetArgs(append(strings.Fields(line), kubeconfig))
	if err := root.ExecuteContext(t.Context()); err != nil {
		PrintError(&out, err)
		fmt.Fprintf(&out, "(exit code %d)\n", fault.CodeOf(err))
	}
	// Advice repeats the flag, which the first line omits.
	text := strings.ReplaceAll(out.String(), " "+operation.ShellJoin(strings.SplitN(kubeconfig, "=", 2)...), "")
	return generatedName.ReplaceAllString(text, "$1-xxxxx")
}

// requireTranscripts compares the transcripts of several command lines with one golden file.
func requireTranscripts(t *testing.T, name, kubeconfig string, lines ...string) {
	t.Helper()
	var all []string
	for _, line := range lines {
		all = append(all, transcript(t, kubeconfig, line))
	}
	golden.Require(t, name, strings.Join(all, "\n"))
}

func TestHelp(t *testing.T) {
	t.Setenv("ARGO_INSTANCEID", "") // it is the default of a flag
	var lines []string
	var walk func(path string, cmd *cobra.Command)
	walk = func(path string, cmd *cobra.Command) {
		lines = append(lines, path+"--help")
		for _, sub := range cmd.Commands() {
			walk(path+sub.Name()+" ", sub)
		}
	}
	walk("", Command())
	requireTranscripts(t, "help", nowhere(t), lines...)
}

func TestUsageErrors(t *testing.T) {
	t.Parallel()
	requireTranscripts(t, "usage-errors", nowhere(t), "histroy", "force-unlock", "history --since 1h", "lock -o wide", "new devnet")
}
