//go:build e2e

package e2e

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// workerLabel is on the nodes of the embedded cluster that can fail.
const workerLabel = "rollcall.internal/worker"

// nodeFault is a subcommand of "cluster node". Faults affect the whole cluster, so tests that use
// them must not run in parallel.
type nodeFault string

const (
	nodeCut    nodeFault = "cut"    // the node's processes continue without a network
	nodeFrozen nodeFault = "freeze" // they are stopped, and continue when the node is restored
	nodeKilled nodeFault = "kill"   // the node is powered off, and boots with its volumes
)

// workers returns the sorted names of the nodes that can fail; none on a cluster with one node.
func workers(t *testing.T) []string {
	t.Helper()
	return nodeNames(t, workerLabel)
}

func nodeNames(t *testing.T, selector string) []string {
	t.Helper()
	return strings.Fields(execute(t, "", "kubectl", "get", "nodes", "-l", selector, "-o", "jsonpath={.items[*].metadata.name}"))
}

func (n *network) nodesInZone(t *testing.T, zone string) []string {
	t.Helper()
	return nodeNames(t, corev1.LabelTopologyZone+"="+zone)
}

func (n *network) nodeOf(t *testing.T, ordinal int) string {
	t.Helper()
	return n.awaitPod(t, ordinal, "to be scheduled", func(p *corev1.Pod) bool { return p.Spec.NodeName != "" }).Spec.NodeName
}

func (n *network) kubeNode(t *testing.T, name string) *corev1.Node {
	t.Helper()
	node, err := n.kube.CoreV1().Nodes().Get(t.Context(), name, metav1.GetOptions{})
	require.NoError(t, err)
	return node
}

// cordon keeps new pods off nodes until uncordon is called or the test ends.
func (n *network) cordon(t *testing.T, nodes ...string) (uncordon func()) {
	t.Helper()
	uncordon = sync.OnceFunc(func() { n.kubectl(t, append([]string{"uncordon"}, nodes...)...) })
	t.Cleanup(uncordon)
	n.kubectl(t, append([]string{"cordon"}, nodes...)...)
	return uncordon
}

// failNodes makes nodes fail until they are restored or the test ends. The audit accepts the halt
// that follows only if two thirds of the voting power or less stay reachable.
func (n *network) failNodes(t *testing.T, f nodeFault, nodes ...string) {
	t.Helper()
	t.Cleanup(func() { require.NoError(t, reviveNodes(t, append(slices.Clone(nodes), "--wait")...)) })
	for _, node := range nodes {
		failedNodes.Store(node, true)
	}
	execute(t, "", "cluster", clusterArgs(append([]string{"node", string(f)}, nodes...)...)...)
	live, total := n.reachablePower(t)
	t.Logf("height %d: %s %s; %d of %d voting power is reachable", n.audit.height, f, strings.Join(nodes, " "), live, total)
	if 3*live <= 2*total {
		// Votes that were already sent can commit one more block.
		n.audit.plannedHalts = append(n.audit.plannedHalts, n.audit.height, n.audit.height+1)
	}
}

// reachablePower returns the voting power of the validators that answer, and that of all
// validators. Both are 0 if no validator answers.
func (n *network) reachablePower(t *testing.T) (live, total int64) {
	t.Helper()
	_ = n.findHead(t.Context(), t) // it fails if no validator is left at the chain's height
	for _, p := range n.listPods(t, validatorSelector) {
		if !reachable(&p) {
			continue
		}
		ctx, cancel := context.WithTimeout(t.Context(), requestTimeout)
		status, err := n.node(p.Name).Status(ctx)
		if err == nil && !status.CatchingUp && total == 0 {
			var powers map[string]int64
			powers, err = n.node(p.Name).Power(ctx, status.Height)
			for _, power := range powers {
				total += power
			}
		}
		cancel()
		if err == nil && !status.CatchingUp {
			live += status.VotingPower
		}
	}
	return live, total
}

// reviveNodes undoes the faults of nodes. It may run in any goroutine.
func reviveNodes(t *testing.T, nodesAndFlags ...string) error {
	t.Helper()
	_, err := tryExecute(t, "", "cluster", clusterArgs(append([]string{"node", "restore"}, nodesAndFlags...)...)...)
	for _, node := range nodesAndFlags {
		failedNodes.Delete(node)
	}
	return err
}

// restoreNodes undoes the faults of nodes, and waits until Kubernetes schedules pods on them.
func (n *network) restoreNodes(t *testing.T, nodes ...string) {
	t.Helper()
	t.Logf("height %d: restore %s", n.audit.height, strings.Join(nodes, " "))
	require.NoError(t, reviveNodes(t, nodes...))
	for _, node := range nodes {
		n.until(t, "node "+node+" to be ready", func() bool { return !nodeIsLost(n.kubeNode(t, node)) })
	}
}

// awaitNodeLost waits until Kubernetes has noticed the fault of a node.
func (n *network) awaitNodeLost(t *testing.T, node string) {
	t.Helper()
	n.until(t, "node "+node+" to be lost", func() bool { return nodeIsLost(n.kubeNode(t, node)) })
}

// nodeIsLost reads the taints, which Kubernetes sets and removes after the condition Ready.
func nodeIsLost(node *corev1.Node) bool {
	return slices.ContainsFunc(node.Spec.Taints, func(taint corev1.Taint) bool {
		return taint.Key == corev1.TaintNodeUnreachable || taint.Key == corev1.TaintNodeNotReady
	})
}

func (n *network) awaitNewBlocks(t *testing.T, count int64) {
	t.Helper()
	goal := n.height(t) + count
	n.until(t, "new blocks", func() bool { return n.audit.height >= goal })
}

// requireHalt fails if the chain continues. A validator must be left to read the chain from.
func (n *network) requireHalt(t *testing.T) {
	t.Helper()
	// Several rounds of consensus whose proposer is down fit into this time.
	const silence = 30 * time.Second
	last := n.height(t) + 2 // votes may be under way
	n.until(t, "the halt", func() bool {
		require.LessOrEqual(t, n.audit.height, last, "the chain continues")
		return time.Since(n.audit.grewAt) > silence
	})
	require.LessOrEqual(t, n.height(t), last, "the chain continues")
}
