package reconciler

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/kube/pdb"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/step"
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

// evictionRefusal returns why one of the nodes must keep its pod.
func evictionRefusal(t *testing.T, s *step.Session, states *workload.NodeStates, nodes ...census.Validator) string {
	t.Helper()
	return evictions{session: s, states: states, memo: &Memo{}, results: map[int]error{}}.firstRefusal(t.Context(), nodes).Message
}

func TestAPassedCheckIsRepeatedOnlyAfterAChangeOrSomeMinutes(t *testing.T) {
	t.Parallel()
	memo, now, calls := &Memo{}, time.Unix(0, 0), 0
	check := func(err error, meanwhile func()) int {
		before := calls
		_ = memo.run("node", now, true, func() ([]workload.Reference, error) {
			calls++
			meanwhile()
			return []workload.Reference{{Kind: workload.KindClaim, Name: "data"}}, err
		})
		return calls - before
	}
	nothing := func() {}
	require.Equal(t, 1, check(errors.New("refused"), nothing))
	require.Equal(t, 1, check(nil, func() { require.True(t, memo.NoteChange(workload.KindConfigMap, "flags")) }), "after a refusal")
	require.Equal(t, 1, check(nil, nothing), "after a change during the check")
	require.False(t, memo.NoteChange(workload.KindClaim, "other"))
	require.Zero(t, check(nil, nothing))
	require.True(t, memo.NoteChange(workload.KindClaim, "data"))
	require.Equal(t, 1, check(nil, nothing))
	now = now.Add(memoTTL + time.Second)
	require.Equal(t, 1, check(nil, nothing))
}
