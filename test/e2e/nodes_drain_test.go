//go:build e2e

package e2e

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// The volumes are bound to their nodes, so a validator is down until its node is uncordoned.
// Each drain starts as soon as the previous node is uncordoned, as in the upgrade of a node pool.
func nodesDrainInTurn(t *testing.T, n *network) {
	nodesGuard(t, n)
	before := n.podUIDs(t)
	for _, node := range workers(t) {
		drain, uncordon := nodesDrain(t, n, node)
		n.requireExit(t, drain, fault.OK)
		n.awaitNewBlocks(t, 3)
		uncordon()
	}
	for o := range n.validators {
		require.NotEqual(t, before[n.podName(o)], n.awaitPod(t, o, "to be ready", isReady).UID)
	}
}

func nodesDrainTogether(t *testing.T, n *network) {
	nodesGuard(t, n)
	output := drainTogether(t, n, n.nodeOf(t, 0), n.nodeOf(t, 1), "validator")
	recorder{network: n}.keep(t, "drain", "kubectl drain NODE --ignore-daemonsets --delete-emptydir-data", output)
}

// drainTogether drains two Kubernetes nodes concurrently, and returns the output of the drain that has to wait.
func drainTogether(t *testing.T, n *network, firstNode, secondNode, budget string) string {
	t.Helper()
	first, uncordonFirst := nodesDrain(t, n, firstNode)
	second, uncordonSecond := nodesDrain(t, n, secondNode)
	n.until(t, "one drain", func() bool { return first.exited() || second.exited() })
	if !first.exited() {
		first, second, uncordonFirst, uncordonSecond = second, first, uncordonSecond, uncordonFirst
	}
	n.requireExit(t, first, fault.OK)
	n.during(t, second, "the guard", func() bool {
		return strings.Contains(n.kubectl(t, "get", "pdb", budget, "-o", "jsonpath={.metadata.annotations}"), "rollcall.dev/held")
	})
	n.awaitNewBlocks(t, 5)
	require.False(t, second.exited(), "the second drain must wait for the first validator")

	uncordonFirst()
	n.requireExit(t, second, fault.OK)
	n.awaitNewBlocks(t, 3)
	uncordonSecond()
	return second.output.String()
}

// nodesGuard installs the watcher, and fails the scenario whenever two validators are down.
func nodesGuard(t *testing.T, n *network) {
	t.Helper()
	n.installReconcile(t, "watcher")
	n.kubectl(t, "rollout", "status", "deployment/rollcall-watch")
	t.Cleanup(func() { n.onPoll = nil })
	n.onPoll = func() {
		ready := slices.DeleteFunc(n.listPods(t, validatorSelector), func(p corev1.Pod) bool { return !isReady(&p) })
		require.GreaterOrEqual(t, len(ready), n.validators-1, "ready validators")
	}
}

// nodesDrain starts kubectl drain.
func nodesDrain(t *testing.T, n *network, node string) (drain *invocation, uncordon func()) {
	t.Helper()
	uncordon = n.cordon(t, node)
	t.Logf("height %d: drain %s", n.audit.height, node)
	return background(t, exec.CommandContext(t.Context(), "kubectl", "drain", node, "--ignore-daemonsets", "--delete-emptydir-data")), uncordon
}
