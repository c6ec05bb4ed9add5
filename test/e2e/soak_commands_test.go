//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/observe"
)

// command is a command of the plugin in a history. It runs as a Job, as in the simulator.
type command struct {
	*invocation
	action history.Action
	// reason identifies the pods of its Job.
	reason string
	// edits and effects are the counts at its start.
	edits, effects int
	ended          bool
}

func (s *soak) effectsOf(c *command) int { return s.observer.effects() - c.effects }

// startCommand submits the command of an action, and schedules its interruption and its check.
func (s *soak) startCommand(t *testing.T, a history.Action) {
	t.Helper()
	c := &command{action: a, reason: fmt.Sprint("command ", len(s.commands)+1), edits: s.edits, effects: s.observer.effects()}
	c.invocation = s.submit(t, append(s.request(t, a), "--without-argo", "--reason="+c.reason)...)
	s.commands = append(s.commands, c)
	pending := a.Interruption != ""
	at := a.At
	if a.Interruption == history.KillBefore {
		at--
	}
	s.tasks = append(s.tasks, func() bool {
		if c.exited() {
			t.Logf("height %d: %s (%s): %s%s", s.audit.height, c.reason, a.Kind, c.cmd.ProcessState, c.failure())
			c.ended = true
			if c.cmd.ProcessState.Success() {
				s.checkSuccess(t, c)
			}
			return true
		}
		if pending && s.effectsOf(c) >= at {
			pending = !s.interrupt(t, c)
		}
		return false
	})
}

// failure returns the error that the plugin has printed.
func (c *command) failure() string {
	out := "\n" + c.output.String()
	if i := strings.LastIndex(out, "\nerror:"); i >= 0 {
		return out[i:]
	}
	return ""
}

// request records what an action asks for, and returns the plugin's arguments.
func (s *soak) request(t *testing.T, a history.Action) []string {
	t.Helper()
	name := validator(a.Validator)
	switch a.Kind {
	case history.Scale:
		s.RequestCount(a.N)
		return []string{"scale", strconv.Itoa(a.N), "--ready-timeout=90s"}
	case history.Remove:
		s.RequestRemoval(name)
		return []string{"remove", name, "--yes"}
	case history.Replace:
		s.RequestReplacement(name)
		return []string{"replace", name, "--ready-timeout=90s", "--yes"}
	case history.Reinstate:
		s.RequestReturn(name)
		return []string{"reinstate", name, "--ready-timeout=90s"}
	case history.Upgrade:
		return []string{"upgrade", s.upgradeImage, "--ready-timeout=90s"}
	case history.Rotate:
		return []string{"rotate", name, "--ready-timeout=90s"}
	case history.Handover:
		s.awaitRelease(t, a.Validator)
		return []string{"handover", name}
	case history.HandoverOut:
		s.movedOut[a.Validator] = true
		return []string{"handover", name, "--out", "--without-fence"}
	case history.RollOne:
		return []string{"roll", name, "--ready-timeout=45s"}
	case history.RollNoRollback:
		s.noRollback = true
		return []string{"roll", "--no-rollback", "--ready-timeout=45s"}
	default:
		require.True(t, strings.HasSuffix(string(a.Kind), "roll"), "the soak test does not know the command %q", a.Kind)
		return []string{"roll", "--ready-timeout=45s"}
	}
}

// awaitRelease starts the new signer of a handover as soon as the roster shows that the key is released.
func (s *soak) awaitRelease(t *testing.T, ordinal int) {
	t.Helper()
	key := s.released[ordinal]
	if key == nil || s.hasSigner[ordinal] {
		return
	}
	s.hasSigner[ordinal] = true
	signer := signerBinary(t)
	s.daemons = append(s.daemons, func() bool {
		transition := s.rosterEntry(t, ordinal).Transition
		if transition == nil || transition.MinSigningHeight == 0 {
			return false
		}
		s.requireSilentFrom(t, parseKey(t, key).Address, transition.MinSigningHeight)
		s.startSigner(t, signer, ordinal, key, transition.MinSigningHeight)
		return true
	})
}

// interrupt interrupts the Job of a command. It reports false while the Job has no running pod.
func (s *soak) interrupt(t *testing.T, c *command) bool {
	t.Helper()
	pods := s.listPods(t, batchv1.JobNameLabel)
	i := slices.IndexFunc(pods, func(p corev1.Pod) bool {
		return p.Status.Phase == corev1.PodRunning && slices.ContainsFunc(p.Spec.Containers[0].Env, func(e corev1.EnvVar) bool { return e.Value == c.reason })
	})
	if i < 0 {
		return false
	}
	pod := &pods[i]
	job := "job/" + pod.Labels[batchv1.JobNameLabel]
	t.Logf("height %d: %s: %s effect %d", s.audit.height, c.reason, c.action.Interruption, s.effectsOf(c))
	switch c.action.Interruption {
	case history.KillBefore, history.KillAfter:
		s.killWithOwner(t, pod, job)
		_ = c.cmd.Process.Kill() // it may have noticed the end of the Job
	case history.Retried:
		signalPod(t, pod, syscall.SIGKILL)
	case history.Terminated:
		s.kubectl(t, "delete", job, "--ignore-not-found", "--wait=false")
	case history.Evicted:
		s.evict(t, pod)
	case history.LostReply:
		s.killAPIServer(t)
	}
	return true
}

// killAPIServer kills the API server, and waits until its successor answers.
func (s *soak) killAPIServer(t *testing.T) {
	t.Helper()
	execute(t, "", "cluster", clusterArgs("kill", "kube-apiserver")...)
	observe.Until(t, limit, pollInterval, "the API server", func(ctx context.Context) error {
		if err := s.kube.Discovery().RESTClient().Get().AbsPath("/readyz").Do(ctx).Error(); err != nil {
			return err
		}
		_, err := s.kube.CoreV1().Pods(s.namespace).List(ctx, metav1.ListOptions{})
		return err
	})
	s.audit.grewAt = time.Now() // the chain could not be read meanwhile
}
