//go:build e2e

package e2e

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// addedReconcile applies the default manifest over a devnet that has no drift repair. The manifest specifies fewer
// validators than a run has staked, and another pod template, as the manifest of a later release does.
func addedReconcile(t *testing.T, n *network) {
	n.kubectl(t, "delete", "cronjob/reconcile")
	n.rollcall(t, "scale", "5", "--without-argo")
	n.awaitHealthy(t)
	pods, transactions := n.podUIDs(t), n.transactions(t)

	n.watched, n.image = true, n.imageWith(t, "unused")
	n.apply(t, n.manifest(t))
	n.kubectl(t, "rollout", "status", "deployment/rollcall-watch", "--timeout=3m")
	n.kubectl(t, "wait", "jobs", "-l", "app.kubernetes.io/component=genesis", "--for=condition=Complete", "--timeout=3m")
	n.until(t, "the watcher's report of the pending template", func() bool {
		return strings.Contains(n.kubectl(t, "get", "vnet", "-o", "jsonpath={..conditions}"), "TemplateWaits")
	})
	n.reconcile(t) // it waits for any repair that it starts
	require.Equal(t, pods, n.podUIDs(t))
	require.Equal(t, transactions, n.transactions(t))
	require.Len(t, n.validatorSet(t), 5)

	n.kubectl(t, "scale", "vnet", n.namespace, "--replicas=4")
	n.until(t, "the repair of the count", func() bool {
		return len(n.validatorSet(t)) == 4 && n.findPod(t, 4) == nil && n.resource(t).Status.LockHolder == ""
	})
	delete(pods, validator(4))
	require.Equal(t, pods, n.podUIDs(t))
}
