//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

// The run's node freezes after the first validator's pod was deleted.
func nodesFrozenRoll(t *testing.T, n *network) {
	before, revision := n.podUIDs(t), n.changeTemplate(t)
	p, node := nodesSubmitBeside(t, n, 3, "roll")
	n.during(t, p, "the first restart", func() bool {
		pod := n.findPod(t, 0)
		return pod != nil && revisionOf(pod) == revision
	})
	n.failNodes(t, nodeFrozen, node)
	token := n.resource(t).Status.LastOperation.Token
	n.awaitNodeLost(t, node)

	n.reconcileUntil(t, "the end of the restart", func() bool { return n.rosterEntry(t, 0).Transition == nil })
	nodesRequireExpired(t, n, token)
	require.Equal(t, metav1.ConditionTrue, n.condition(t, v1alpha1.ConditionStalled), "the chain cannot spare a second validator")
	last := n.resource(t).Status.LastOperation
	t.Log(last.Message)

	n.restoreNodes(t, node)
	n.requireExit(t, p, fault.LockLost)
	require.Equal(t, last, n.resource(t).Status.LastOperation, "the fenced run has written the status")
	for _, o := range []int{1, 2} {
		require.Equal(t, before[n.podName(o)], n.pod(t, o).UID, "the fenced run has restarted a validator")
	}
	n.awaitHealthy(t)
	n.rollcall(t, "roll", "--without-argo")
	for o := range n.validators {
		require.Equal(t, revision, revisionOf(n.pod(t, o)))
	}
}

// The run's node freezes while the run holds the lock for the upgrade height.
func nodesFrozenUpgrade(t *testing.T, n *network) {
	name, image := n.nextUpgrade(t)
	token := n.resource(t).Status.LastOperation.Token
	height := n.planUpgrade(t, name, 50)
	n.audit.plannedHalts = append(n.audit.plannedHalts, height)
	p, node := nodesSubmitBeside(t, n, 3, "upgrade", image, "--without-argo")
	n.during(t, p, "the wait under the lock", func() bool {
		o := n.resource(t).Status.LastOperation
		return o.Token > token && o.Step == "roll"
	})
	n.failNodes(t, nodeFrozen, node)
	token = n.resource(t).Status.LastOperation.Token
	n.awaitNodeLost(t, node)

	finished := n.startReconcile(t)
	n.until(t, "blocks from the other three validators", func() bool { return n.audit.height > height+2 })
	nodesRequireExpired(t, n, token)
	require.NotEqual(t, image, imageOf(n.pod(t, 3)), "a validator that has not reached the height keeps its binary")

	n.restoreNodes(t, node)
	n.requireExit(t, p, fault.LockLost)
	n.until(t, "the end of reconcile", finished)
	n.reconcileUntil(t, "the upgrade of the last validator", func() bool { return n.condition(t, v1alpha1.ConditionReady) == metav1.ConditionTrue })
	n.requireUpgraded(t, name, image, height)
}

// nodesSubmitBeside starts a command whose run is on a validator's node, and returns that node. Its pods
// will outlast an outage, so that the run itself finds that it has lost the lock.
func nodesSubmitBeside(t *testing.T, n *network, ordinal int, args ...string) (*invocation, string) {
	t.Helper()
	n.patchResource(t, `{"spec": {"lock": {"ttlSeconds": 20}}}`)
	node := n.nodeOf(t, ordinal)
	uncordon := n.cordon(t, slices.DeleteFunc(workers(t), func(w string) bool { return w == node })...)
	p := n.submit(t, args...)
	var pods []corev1.Pod
	n.during(t, p, "the pod of the run", func() bool {
		pods = slices.DeleteFunc(n.listPods(t, ""), func(p corev1.Pod) bool {
			return p.Spec.NodeName != node || p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed
		})
		return slices.ContainsFunc(pods, func(p corev1.Pod) bool { return p.Spec.ServiceAccountName == "rollcall" })
	})
	uncordon()
	for _, pod := range pods {
		for i := range pod.Spec.Tolerations {
			if seconds := pod.Spec.Tolerations[i].TolerationSeconds; seconds != nil {
				*seconds = int64(limit.Seconds())
			}
		}
		tolerations, err := json.Marshal(pod.Spec.Tolerations)
		require.NoError(t, err)
		n.kubectl(t, "patch", "pod", pod.Name, "--type=merge", "-p", fmt.Sprintf(`{"spec": {"tolerations": %s}}`, tolerations))
	}
	return p, node
}

// nodesRequireExpired checks that the holding with a token was taken over although its run still existed.
func nodesRequireExpired(t *testing.T, n *network, token int64) {
	t.Helper()
	previous := kubetest.Get[v1alpha1.DeploymentLock](t, n.dynamic.Resource(v1alpha1.LockResource).Namespace(n.namespace), n.namespace).Status.Previous
	require.True(t, slices.ContainsFunc(previous, func(p v1alpha1.PreviousHolder) bool { return p.Token == token && p.Ending == "Expired" }), "token %d in %+v", token, previous)
}
