package reconciler

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/pdb"
)

func TestOnlyClustersWithValidatorsCanBlockDrains(t *testing.T) {
	t.Parallel()
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Clusters = &v1alpha1.ClustersSpec{Names: []string{"a", "b", "c"}}
	require.Empty(t, GuardedClusters(n))
	n.Spec.Clusters.Default = "a"
	require.Equal(t, []pdb.Cluster{{Name: "a"}, {Name: "b", HasNoValidators: true}, {Name: "c", HasNoValidators: true}}, GuardedClusters(n))
	n.Spec.Workload.Names, n.Spec.Retired = []string{"alice", "bob", "carol"}, []string{"carol"}
	n.Spec.Workload.Nodes = []v1alpha1.NodeSpec{{Name: "bob", Cluster: "b"}, {Name: "carol", Cluster: "c"}}
	require.Equal(t, []pdb.Cluster{{Name: "a"}, {Name: "b"}, {Name: "c", HasNoValidators: true}}, GuardedClusters(n))
}
