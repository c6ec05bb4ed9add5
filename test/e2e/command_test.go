//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/observe"
)

// limit bounds every command and every wait. It is generous because no result depends on it.
const limit = 10 * time.Minute

// clusterArgs are the arguments of the command "cluster" for the embedded cluster under test.
func clusterArgs(args ...string) []string {
	return append([]string{"--name", clusterName()}, args...)
}

// execute runs a command that must succeed, and returns its standard output.
func execute(t *testing.T, input, name string, args ...string) string {
	t.Helper()
	out, err := tryExecute(t, input, name, args...)
	require.NoError(t, err)
	return out
}

func tryExecute(t *testing.T, input, name string, args ...string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), limit)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %s: %w\n%s%s", name, strings.Join(args, " "), err, out, &stderr)
	}
	return string(out), err
}

func (n *network) kubectl(t *testing.T, args ...string) string {
	t.Helper()
	return execute(t, "", "kubectl", append([]string{"-n", n.namespace}, args...)...)
}

// invocation is a command that runs in the background.
type invocation struct {
	cmd    *exec.Cmd
	output observe.Output
	done   chan struct{}
}

// submit is like submitAsTyped, but lets a command print every step, to which a scenario may react.
func (n *network) submit(t *testing.T, args ...string) *invocation {
	t.Helper()
	if n.installed == thisRelease {
		args = withDetails(args)
	}
	return n.submitAsTyped(t, args...)
}

// withDetails adds --verbose to the arguments of an operation, follow or doctor.
func withDetails(args []string) []string {
	if len(args) == 0 || args[0] == "status" {
		return args
	}
	return append(slices.Clone(args), "--verbose")
}

// submitAsTyped starts a command of the plugin. The process ends with the scenario.
func (n *network) submitAsTyped(t *testing.T, args ...string) *invocation {
	t.Helper()
	t.Logf("height %d: kubectl rollcall %s", n.audit.height, strings.Join(args, " "))
	return background(t, exec.CommandContext(t.Context(), n.installed.plugin, append([]string{"-n", n.namespace}, args...)...))
}

// background starts a command, and logs its output if the test fails.
func background(t *testing.T, cmd *exec.Cmd) *invocation {
	t.Helper()
	p := &invocation{cmd: cmd, done: make(chan struct{})}
	p.cmd.Stdout, p.cmd.Stderr = &p.output, &p.output
	require.NoError(t, p.cmd.Start())
	go func() {
		defer close(p.done)
		_ = p.cmd.Wait() // ProcessState has the result
	}()
	t.Cleanup(func() {
		<-p.done
		if t.Failed() {
			t.Logf("%s: %s\n%s", p.cmd, p.cmd.ProcessState, &p.output)
		}
	})
	return p
}

func (p *invocation) exited() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// exitCode waits for the end of a command.
func (n *network) exitCode(t *testing.T, p *invocation) fault.Code {
	t.Helper()
	n.until(t, "the end of "+p.cmd.String(), p.exited)
	return fault.Code(p.cmd.ProcessState.ExitCode())
}

func (n *network) requireExit(t *testing.T, p *invocation, want fault.Code) {
	t.Helper()
	require.Equal(t, want, n.exitCode(t, p), "exit code of %s", p.cmd)
}

// rollcall runs a command of the plugin that must succeed.
func (n *network) rollcall(t *testing.T, args ...string) {
	t.Helper()
	n.requireExit(t, n.submit(t, args...), fault.OK)
}

// during waits for a condition that must come true before a command ends.
func (n *network) during(t *testing.T, p *invocation, what string, condition func() bool) {
	t.Helper()
	n.until(t, what, func() bool {
		require.False(t, p.exited(), "%s ended before %s", p.cmd, what)
		return condition()
	})
}
