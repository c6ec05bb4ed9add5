//go:build e2e

package e2e

import (
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/test/history"
)

// drainLimit is how long a drain retries its evictions.
const drainLimit = 30 * time.Second

func (s *soak) inject(t *testing.T, a history.Action) {
	t.Helper()
	pod := s.findPod(t, a.Validator)
	switch {
	case a.Kind == history.KillWatcher:
		for _, p := range s.listPods(t, "rollcall.dev/component=watch") {
			signalPod(t, &p, syscall.SIGKILL)
		}
	case a.Kind == history.Drain:
		s.drain(t, a.Validator, (a.Validator+1)%history.InitialValidators)
	case pod == nil:
	case a.Kind == history.DeletePod:
		s.hit(a.Validator, pod)
		s.kubectl(t, "delete", "pod", pod.Name, "--ignore-not-found", "--wait=false")
	case a.Kind == history.CrashNode:
		s.hit(a.Validator, nil)
		signalPod(t, pod, syscall.SIGKILL)
	case a.Kind == history.Isolate, a.Kind == history.LoseNode:
		s.hit(a.Validator, nil)
		s.freeze(t, pod, time.Duration(a.N)*time.Second)
	default:
		require.FailNow(t, "the soak test does not know the fault "+string(a.Kind))
	}
}

func signalPod(t *testing.T, pod *corev1.Pod, s syscall.Signal) {
	t.Helper()
	signalAll(processesOf(t, pod), s)
}

// freeze stops the processes of a pod for some time.
func (s *soak) freeze(t *testing.T, pod *corev1.Pod, length time.Duration) {
	t.Helper()
	pids, end := processesOf(t, pod), time.Now().Add(length)
	signalAll(pids, syscall.SIGSTOP)
	// A timer, because a request to the frozen node can block the next poll.
	timer := time.AfterFunc(length, func() { signalAll(pids, syscall.SIGCONT) })
	t.Cleanup(func() {
		if timer.Stop() {
			signalAll(pids, syscall.SIGCONT)
		}
	})
	s.tasks = append(s.tasks, func() bool {
		s.disturbedAt = time.Now()
		return time.Now().After(end)
	})
}

// drain evicts the pods of validators one after another, as soon as the budget allows.
func (s *soak) drain(t *testing.T, left ...int) {
	t.Helper()
	end := time.Now().Add(drainLimit)
	s.tasks = append(s.tasks, func() bool {
		s.disturbedAt = time.Now()
		switch pod := s.findPod(t, left[0]); {
		case pod == nil:
			left = left[1:]
		case s.evict(t, pod):
			t.Logf("height %d: the drain evicts %s", s.audit.height, pod.Name)
			if s.setup.Watcher {
				pod = nil // the drain guard is responsible for an eviction that it allows
			}
			s.hit(left[0], pod)
			left = left[1:]
		}
		return len(left) == 0 || time.Now().After(end)
	})
}

// evict reports false if a PodDisruptionBudget refuses the eviction.
func (s *soak) evict(t *testing.T, pod *corev1.Pod) bool {
	t.Helper()
	err := s.kube.PolicyV1().RESTClient().Post().AbsPath("/api/v1/namespaces", s.namespace, "pods", pod.Name, "eviction").
		Body(&policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Name: pod.Name, Namespace: s.namespace}}).MaxRetries(0).Do(t.Context()).Error()
	if apierrors.IsTooManyRequests(err) {
		return false
	}
	if !apierrors.IsNotFound(err) {
		require.NoError(t, err)
	}
	return true
}
