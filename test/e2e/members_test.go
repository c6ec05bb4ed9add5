//go:build e2e

package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A removed validator keeps its pod in the shared StatefulSet. Kubernetes creates pods from the
// old revision until that pod is updated too.
func rollAfterRemove(t *testing.T, n *network) {
	members := n.validatorSet(t)
	n.rollcall(t, "remove", validator(2), "--yes")
	revision := n.changeTemplate(t)
	n.rollcall(t, "roll")

	require.Equal(t, revision, revisionOf(n.deletePod(t, 0)), "revision of a pod that restarts after the roll")
	require.Equal(t, revision, revisionOf(n.pod(t, 2)), "revision of the removed validator's pod")

	n.awaitHealthy(t)
	n.rollcall(t, "reinstate", validator(2))
	require.Equal(t, members, n.validatorSet(t))
}

// A user brings a replaced validator back by clearing spec.retired and scaling up. Reconcile runs
// between the two commands.
func clearedRetired(t *testing.T, n *network) {
	replaced := n.rosterEntry(t, 2).Address
	n.rollcall(t, "replace", validator(2), "--yes")
	members := n.validatorSet(t)
	require.Len(t, members, 5)
	require.NotContains(t, members, replaced)

	n.patchResource(t, `{"spec": {"retired": []}}`)
	n.reconcile(t)
	require.Equal(t, members, n.validatorSet(t), "the validator set after reconcile")

	n.rollcall(t, "scale", "6")
	require.ElementsMatch(t, append(members, replaced), n.validatorSet(t))
}
