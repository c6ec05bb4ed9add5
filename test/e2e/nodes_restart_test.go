//go:build e2e

package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/rbac"
)

// A new image is pulled while the validator still signs, and one that does not exist costs no restart.
func nodesPull(t *testing.T, n *network) {
	before := n.podUIDs(t)
	n.setImage(t, missingImage)
	require.Contains(t, nodesFailure(t, n, fault.Refused, "roll", "--ready-timeout=60s", "--without-argo"), "cannot pull image "+missingImage)
	require.Equal(t, before, n.podUIDs(t))
	require.Empty(t, n.listPods(t, "app.kubernetes.io/component=pull"))

	image := n.imageWith(t, "unplanned")
	n.setImage(t, image)
	n.rollcall(t, "roll", validator(0), "--without-argo")
	require.Contains(t, n.kubectl(t, "get", "events", "--field-selector=involvedObject.name=validator-0-pull,reason=Pulled"), image)
	require.Equal(t, image, imageOf(n.pod(t, 0)))
	n.setImage(t, n.image)
}

// A validator's volume is bound to a cordoned node.
func nodesCordon(t *testing.T, n *network) {
	old, revision := n.pod(t, 1), n.changeTemplate(t)
	uncordon := n.cordon(t, old.Spec.NodeName)
	n.rollcall(t, "rbac", "--apply")
	require.Contains(t, nodesFailure(t, n, fault.Refused, "roll", validator(1), "--without-argo"), old.Spec.NodeName+" is cordoned")
	require.Equal(t, old.UID, n.pod(t, 1).UID)

	n.kubectl(t, "delete", "clusterrolebinding", rbac.NodeReaderName(n.namespace))
	require.Contains(t, nodesFailure(t, n, fault.TimedOut, "roll", validator(1), "--ready-timeout=10s"), "make a Kubernetes node available")
	require.NotContains(t, n.resource(t).Status.FailedRevisions, revision)
	uncordon()
	n.awaitHealthy(t)
	n.reconcileUntil(t, "the end of the restart", func() bool { return n.rosterEntry(t, 1).Transition == nil })
	require.Equal(t, revisionOf(old), revisionOf(n.pod(t, 1)))
}
