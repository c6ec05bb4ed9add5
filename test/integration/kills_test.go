//go:build integration

package integration

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/step"
)

// killVariable, with Rollcall's prefix, names the step after which a run's process is killed.
const killVariable = "TEST_KILLED_AFTER"

// opening are the steps that every operation on keys begins with.
var opening = []string{"acquire-lock", "load-keys", "plan"}

// deadlyLog kills its process when a step is told as done. From outside, the signal would come
// a step or two later.
type deadlyLog struct{ step string }

func (l deadlyLog) Write(line []byte) (int, error) {
	n, err := os.Stderr.Write(line)
	if bytes.Contains(line, []byte(`"done":`)) && bytes.Contains(line, fmt.Appendf(nil, `"step":%q`, l.step)) {
		err = syscall.Kill(os.Getpid(), syscall.SIGKILL)
	}
	return n, err
}

// runUntilKilled returns only if the run never got through that step.
func runUntilKilled(s step.Step, after string) (code int) {
	_, err := s.Run(context.Background(), step.NewLogger(deadlyLog{after}))
	fmt.Fprintf(os.Stderr, "the run has ended before it was killed after %s: %v\n", after, err)
	return 1
}

// startDoomed starts a run that is killed as soon as a step is done.
func (w *world) startDoomed(t *testing.T, uid string, env map[string]string, after string) *process {
	t.Helper()
	env = maps.Clone(env)
	env[killVariable] = after
	return w.start(t, "run", uid, env)
}

// requireKilled waits for the end of a doomed run.
func (p *process) requireKilled(t *testing.T) {
	t.Helper()
	<-p.done
	require.EqualError(t, p.end, "signal: killed", "%s", &p.err)
	require.Regexp(t, `"done":[^\n]*\n$`, p.err.String(), "by its own log, not by the time limit")
}

// killAfter runs an operation once for each of the steps, and has it killed after that one.
func (w *world) killAfter(t *testing.T, uid string, env map[string]string, steps ...string) {
	t.Helper()
	for _, name := range steps {
		w.startDoomed(t, uid, env, name).requireKilled(t)
	}
}
