//go:build e2e

package e2e

import (
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/test/chainview"
)

// With Linux's default TCP timeouts, the peers of a lost pod keep their connections to it for 15 minutes.
func duplicateNodeID(t *testing.T, n *network) {
	for i := range n.validators {
		process := strconv.Itoa(processesOf(t, n.pod(t, i))[0])
		execute(t, "", "nsenter", "--target", process, "--net", "sh", "-c", "echo 15 >/proc/sys/net/ipv4/tcp_retries2")
	}
	old := n.pod(t, 3)
	n.failNodes(t, nodeKilled, old.Spec.NodeName)
	n.until(t, "the eviction of the pod", func() bool { return n.findPod(t, 3) == nil })
	n.restoreNodes(t, old.Spec.NodeName)
	n.awaitPod(t, 3, "to get a new address", func(p *corev1.Pod) bool { return p.Status.PodIP != "" && p.Status.PodIP != old.Status.PodIP })

	var remedy []string
	n.until(t, "the cause in the status", func() bool {
		status, _ := tryExecute(t, "", "kubectl-rollcall", "-n", n.namespace, "status") // a finding sets the exit code
		remedy = regexp.MustCompile(`duplicate ID.*: kubectl (delete pod \S+)`).FindStringSubmatch(status)
		return remedy != nil
	})
	require.Contains(t, remedy[0], old.Status.PodIP)
	n.audit.haltExpected = true // as the remedy states, four validators cannot spare two
	n.kubectl(t, strings.Fields(remedy[1])...)
	address := n.rosterEntry(t, 3).Address
	n.query(t, "signatures of the returned validator", func(ctx context.Context, node chainview.Node) error {
		return node.Lately(ctx, 3, func(c chainview.Commit) bool { return slices.Contains(c.Signers, address) })
	})
}
