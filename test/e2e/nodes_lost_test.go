//go:build e2e

package e2e

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// nodesJailAfter exceeds the blocks of every outage in these tests.
const nodesJailAfter = 900

// nodesFailure runs a command that must fail with a code, and returns its output.
func nodesFailure(t *testing.T, n *network, want fault.Code, args ...string) string {
	t.Helper()
	p := n.submit(t, args...)
	n.requireExit(t, p, want)
	t.Log(p.output.String())
	return p.output.String()
}

// A validator's node is powered off, and a reconcile Job is stuck on it.
func nodesPowerOff(t *testing.T, n *network) {
	node, before := n.nodeOf(t, 3), n.podUIDs(t)
	n.failNodes(t, nodeKilled, node)
	schedule := func(suspend bool, nodeName string) {
		n.kubectl(t, "patch", "cronjob", "reconcile", "--type=merge", "-p",
			fmt.Sprintf(`{"spec": {"suspend": %t, "schedule": "* * * * *", "jobTemplate": {"spec": {"template": {"spec": {"nodeName": %q}}}}}}`, suspend, nodeName))
	}
	schedule(false, node)
	n.until(t, "a reconcile Job on the lost node", func() bool { return len(n.listPods(t, "rollcall.dev/operation=reconcile")) > 0 })
	stuck := n.listPods(t, "rollcall.dev/operation=reconcile")[0].Labels[batchv1.JobNameLabel]
	schedule(false, "")
	n.awaitNodeLost(t, node)

	var drifted *metav1.Condition
	n.until(t, "the report of a later Job", func() bool {
		drifted = meta.FindStatusCondition(n.resource(t).Status.Conditions, v1alpha1.ConditionDrifted)
		return drifted != nil && drifted.Reason == "NodeLost"
	})
	schedule(true, "")
	require.Contains(t, drifted.Message, "validator-3 is on Kubernetes node "+node)
	require.Equal(t, metav1.ConditionFalse, n.condition(t, v1alpha1.ConditionReady))
	require.Empty(t, n.kubectl(t, "get", "job", stuck, "-o", `jsonpath={.status.conditions[?(@.type=="Complete")]}`), "the report must come from a later Job")

	recorder{network: n}.record(t, "status-lost-node", fault.OK, "status")
	require.Contains(t, nodesFailure(t, n, fault.Refused, "roll", validator(3), "--without-argo"), "kubectl taint node "+node)
	for _, p := range n.listPods(t, validatorSelector) {
		require.Equal(t, before[p.Name], p.UID, "pod %s was replaced", p.Name)
	}
	n.awaitNewBlocks(t, 3)
	n.kubectl(t, "delete", "job", stuck, "--wait=false")
	n.restoreNodes(t, node)
	n.awaitPod(t, 3, "to start again", func(p *corev1.Pod) bool { return isReady(p) && p.UID != before[p.Name] })
}

// A validator continues to run on a node that the cluster cannot reach, so a second pod would be a second signer.
func nodesPartition(t *testing.T, n *network) {
	old := n.pod(t, 2)
	n.failNodes(t, nodeCut, old.Spec.NodeName)
	n.until(t, "the eviction of the pod", func() bool { return n.findPod(t, 2) == nil })
	n.reconcile(t)
	require.Contains(t, meta.FindStatusCondition(n.resource(t).Status.Conditions, v1alpha1.ConditionDrifted).Message, old.Spec.NodeName)
	require.NotEmpty(t, processesOf(t, old), "the validator's process")
	require.True(t, slices.ContainsFunc(n.listPods(t, validatorSelector), func(p corev1.Pod) bool { return p.UID == old.UID }), "the pod was force-deleted")
	n.awaitNewBlocks(t, 3)

	n.restoreNodes(t, old.Spec.NodeName)
	n.awaitPod(t, 2, "to start again", isReady)
	n.awaitHealthy(t)
	n.reconcileUntil(t, "Ready", func() bool { return n.condition(t, v1alpha1.ConditionReady) == metav1.ConditionTrue })
}
