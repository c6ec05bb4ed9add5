package backup

import (
	"crypto/rand"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestARestoreDoesNotUndoAMove(t *testing.T) {
	t.Parallel()
	data, err := genesis.NewKeys(rand.Reader)
	require.NoError(t, err)
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Clusters = &v1alpha1.ClustersSpec{Names: []string{"cluster/a", "b"}, Default: "cluster/a", Generation: 1}
	n.Spec.Workload = v1alpha1.WorkloadSpec{StatefulSet: "{name}", Names: []string{"alice"}}
	n.Spec.Keys = v1alpha1.KeysSpec{Secret: "{name}-keys", ConsensusEntry: genesis.ConsensusEntry}
	n.Status.Roster = []v1alpha1.RosterEntry{{Name: "alice", Cluster: "cluster/a"}}
	id, live := keySecretID(n, 0), n.DeepCopy()
	cluster, name := splitID(id)
	require.Equal(t, []string{"cluster/a", "alice-keys"}, []string{cluster, name})
	require.Empty(t, removeUnsafeKeys(secretData{id: data}, n, roster.Ordinals{0}, LiveState{Network: live}))

	live.Status.Roster[0].Cluster, live.Spec.Clusters.Generation = "b", 2
	require.Contains(t, removeUnsafeKeys(secretData{id: data}, n, roster.Ordinals{0}, LiveState{Network: live})[id][0], "has moved to cluster b")
	require.NotContains(t, data, genesis.ConsensusEntry)
	require.NoError(t, keepClusterAssignments(n, live))
	require.Equal(t, "b", roster.LayoutOf(n).SpecifiedCluster(0))
	require.Equal(t, live.Spec.Clusters, n.Spec.Clusters)
	require.Equal(t, fault.Refused, fault.CodeOf(keepClusterAssignments(&v1alpha1.ValidatorNetwork{}, live)))
}
