//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const workflowLabel = "workflows.argoproj.io/workflow"

// installReconcile installs the component cronjob with its schedule suspended, and further components.
func (n *network) installReconcile(t *testing.T, components ...string) {
	t.Helper()
	dir := t.TempDir()
	root, err := filepath.Abs("../../manifests/components")
	require.NoError(t, err)
	root, err = filepath.Rel(dir, root) // kustomize refuses absolute paths
	require.NoError(t, err)
	var paths []string
	for _, c := range append([]string{"cronjob"}, components...) {
		paths = append(paths, strconv.Quote(filepath.Join(root, c)))
	}
	name, tag, _ := strings.Cut(rollcallImage, ":")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "kustomization.yaml"), fmt.Appendf(nil, `
namespace: %s
components: [%s]
images: [{name: rollcall, newName: %s, newTag: %s}]
patches:
  - target: {kind: CronJob}
    patch: '[{"op": "add", "path": "/spec/suspend", "value": true}]'
`, n.namespace, strings.Join(paths, ", "), name, tag), 0o600))
	n.kubectl(t, "apply", "-k", dir)
}

// startReconcile starts a Job from the CronJob, and returns a function that reports its end.
func (n *network) startReconcile(t *testing.T) (finished func() bool) {
	t.Helper()
	n.reconciles++
	name := fmt.Sprint("reconcile-", n.reconciles)
	n.kubectl(t, "create", "job", name, "--from=cronjob/reconcile")
	return func() bool {
		job, err := n.kube.BatchV1().Jobs(n.namespace).Get(t.Context(), name, metav1.GetOptions{})
		require.NoError(t, err)
		return slices.ContainsFunc(job.Status.Conditions, func(c batchv1.JobCondition) bool {
			return c.Status == corev1.ConditionTrue && (c.Type == batchv1.JobComplete || c.Type == batchv1.JobFailed)
		})
	}
}

// reconcile runs reconcile once, including the repair that it starts.
func (n *network) reconcile(t *testing.T) {
	t.Helper()
	n.until(t, "the end of reconcile", n.startReconcile(t))
}

// reconcileUntil runs reconcile repeatedly, as the schedule does, until a condition is true.
func (n *network) reconcileUntil(t *testing.T, what string, condition func() bool) {
	t.Helper()
	finished := n.startReconcile(t)
	n.until(t, what, func() bool {
		if condition() {
			return true
		}
		if finished() {
			finished = n.startReconcile(t)
		}
		return false
	})
	n.until(t, "the end of reconcile", finished)
}

// attempts returns the pods of the step "run" in the newest workflow, oldest first.
func (n *network) attempts(t *testing.T) []corev1.Pod {
	t.Helper()
	pods := slices.DeleteFunc(n.listPods(t, workflowLabel), func(p corev1.Pod) bool {
		return !slices.ContainsFunc(p.Spec.Containers, func(c corev1.Container) bool { return c.Name == "run" })
	})
	require.NotEmpty(t, pods, "pods of runs")
	slices.SortFunc(pods, func(a, b corev1.Pod) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) })
	newest := pods[len(pods)-1].Labels[workflowLabel]
	return slices.DeleteFunc(pods, func(p corev1.Pod) bool { return p.Labels[workflowLabel] != newest })
}

func (n *network) lastAttempt(t *testing.T) *corev1.Pod {
	t.Helper()
	pods := n.attempts(t)
	return &pods[len(pods)-1]
}

// killRun ends the newest workflow with SIGKILL. It gets no retry and no chance
// to release the lock.
func (n *network) killRun(t *testing.T) {
	t.Helper()
	pod := n.lastAttempt(t)
	require.NotEmpty(t, processesOf(t, pod), "processes of pod %s", pod.Name)
	n.killWithOwner(t, pod, "workflow/"+pod.Labels[workflowLabel])
}

// killWithOwner deletes a Workflow or Job before its pod's processes end, because its controller
// would retry in between.
func (n *network) killWithOwner(t *testing.T, pod *corev1.Pod, owner string) {
	t.Helper()
	pids := processesOf(t, pod)
	signalAll(pids, syscall.SIGSTOP)
	n.kubectl(t, "delete", owner, "--cascade=orphan")
	signalAll(pids, syscall.SIGKILL)
	n.kubectl(t, "delete", "pod", pod.Name, "--ignore-not-found")
	t.Logf("height %d: killed %s", n.audit.height, pod.Name)
}

func signalAll(pids []int, s syscall.Signal) {
	for _, pid := range pids {
		_ = syscall.Kill(pid, s) // a process may have exited already
	}
}

// processesOf finds the processes of a pod by the container IDs in their control groups.
func processesOf(t *testing.T, pod *corev1.Pod) (pids []int) {
	t.Helper()
	files, err := filepath.Glob("/proc/[0-9]*/cgroup")
	require.NoError(t, err)
	for _, file := range files {
		groups, _ := os.ReadFile(file) // empty for a process that has exited
		for _, c := range pod.Status.ContainerStatuses {
			if _, id, _ := strings.Cut(c.ContainerID, "://"); id != "" && strings.Contains(string(groups), id) {
				pid, err := strconv.Atoi(filepath.Base(filepath.Dir(file)))
				require.NoError(t, err)
				pids = append(pids, pid)
			}
		}
	}
	return pids
}
