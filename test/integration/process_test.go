//go:build integration

package integration

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/test/observe"
)

// process is a step that runs.
type process struct {
	w    *world
	cmd  *exec.Cmd
	done chan struct{}
	end  error // once done
	dir  string
	out  observe.Output
	err  observe.Output
	left map[string]string // files that it has written, once done
}

// start starts a step of the run with the UID.
func (w *world) start(t *testing.T, name, uid string, env map[string]string) *process {
	t.Helper()
	return w.startAs(t, w.kubeconfig, name, uid, env)
}

// startAs is start with another service account's kubeconfig.
func (w *world) startAs(t *testing.T, kubeconfig, name, uid string, env map[string]string) *process {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), w.limit)
	p := &process{w: w, cmd: exec.CommandContext(ctx, os.Args[0]), done: make(chan struct{}), dir: t.TempDir()}
	if program := os.Getenv(programVariable); program != "" {
		p.cmd = exec.CommandContext(ctx, program, name)
	}
	termination := filepath.Join(p.dir, "termination-log")
	require.NoError(t, os.WriteFile(termination, nil, 0o600))
	p.cmd.Env = slices.DeleteFunc(os.Environ(), func(kv string) bool { return strings.HasPrefix(kv, step.EnvPrefix+"_") })
	for k, v := range map[string]string{
		stepVariable: name, "KUBECONFIG": kubeconfig, "ROLLCALL_TERMINATION_LOG": termination, "ROLLCALL_OUT": filepath.Join(p.dir, "out"),
		"ROLLCALL_RUN_UID": uid, "ROLLCALL_USER": "tester",
	} {
		p.cmd.Env = append(p.cmd.Env, k+"="+v)
	}
	for k, v := range env {
		p.cmd.Env = append(p.cmd.Env, "ROLLCALL_"+k+"="+v)
	}
	p.cmd.Stdout, p.cmd.Stderr = &p.out, &p.err
	require.NoError(t, p.cmd.Start())
	w.processes = append(w.processes, p)
	go func() {
		defer cancel()
		p.end = p.cmd.Wait()
		p.left = filesIn(p.dir)
		close(p.done)
	}()
	t.Cleanup(cancel)
	return p
}

func (w *world) run(t *testing.T, name, uid string, env map[string]string) ending {
	t.Helper()
	return w.start(t, name, uid, env).wait(t)
}

// must runs a step that has to succeed.
func (w *world) must(t *testing.T, name, uid string, env map[string]string) ending {
	t.Helper()
	return w.start(t, name, uid, env).succeeds(t)
}

// wait waits for the step's end and looks for secrets in what it said.
func (p *process) wait(t *testing.T) ending {
	t.Helper()
	<-p.done
	var exit *exec.ExitError
	if p.end != nil && !errors.As(p.end, &exit) {
		require.NoError(t, p.end)
	}
	e := ending{code: p.cmd.ProcessState.ExitCode(), log: p.err.String(), stdout: p.out.String()}
	raw, err := os.ReadFile(filepath.Join(p.dir, "termination-log"))
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(raw, &e.message), "termination message %q of:\n%s", raw, e.log)
	require.Equal(t, e.code, e.message.ExitCode)
	for _, secret := range p.w.secrets {
		for _, text := range []string{e.log, e.stdout, string(raw)} {
			require.NotContains(t, text, secret)
		}
	}
	return e
}

// succeeds waits for the end of a step that has to succeed.
func (p *process) succeeds(t *testing.T) ending {
	t.Helper()
	return p.wait(t).is(t, 0)
}

func (p *process) kill(t *testing.T) {
	t.Helper()
	require.NoError(t, p.cmd.Process.Signal(syscall.SIGKILL))
	<-p.done
}

// until waits for a condition, which must come while the step runs.
func (p *process) until(t *testing.T, what string, is func() bool) {
	t.Helper()
	for !is() {
		select {
		case <-p.done:
			require.FailNow(t, "the step ended early", "waited for: %s\n%s", what, &p.err)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// await waits until a run has said something, and returns what the pattern finds.
func (p *process) await(t *testing.T, pattern string) string {
	t.Helper()
	find := regexp.MustCompile(pattern)
	p.until(t, pattern, func() bool { return find.MatchString(p.err.String()) })
	return find.FindString(p.err.String())
}

// awaitPod waits until a validator's pod exists, or is gone, while the step runs.
func (p *process) awaitPod(t *testing.T, ordinal int, exists bool) {
	t.Helper()
	p.until(t, fmt.Sprintf("pod %d exists: %t", ordinal, exists), func() bool {
		_, err := p.w.Admin().CoreV1().Pods(p.w.NS).Get(t.Context(), p.w.podName(ordinal), metav1.GetOptions{})
		require.True(t, err == nil || apierrors.IsNotFound(err), "%v", err)
		return exists == (err == nil)
	})
}

// ending is how a step's process ended.
type ending struct {
	code    int
	log     string
	stdout  string
	message struct {
		Step, Message, Next, Reason string
		ExitCode                    int
		Outputs                     map[string]string
	}
}

// is checks the exit code, and parts of the termination message.
func (e ending) is(t *testing.T, code int, says ...string) ending {
	t.Helper()
	require.Equal(t, code, e.code, e.log)
	for _, part := range says {
		require.Contains(t, e.message.Message, part)
	}
	return e
}
