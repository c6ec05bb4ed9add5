package network

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

func TestAFailureAppliesToEveryStatefulSetOfAChange(t *testing.T) {
	t.Parallel()
	n, revisions := &v1alpha1.ValidatorNetwork{}, []string{}
	for i := range 1000 {
		revisions = append(revisions, fmt.Sprintf("validator-%d-bad", i))
	}
	AcceptRollout(n, revisions, false)
	FailRollout(n, revisions[1:]...)
	for i, revision := range revisions {
		require.Equal(t, i > 0, IsRevisionFailed(n, revision), revision)
	}
	require.Len(t, n.Status.Rollouts, 2)
	require.Equal(t, revisions[1:33], n.Status.FailedRevisions)
}

func TestAChangeStaysIrreversibleUntilEveryPodHasIt(t *testing.T) {
	t.Parallel()
	n := &v1alpha1.ValidatorNetwork{}
	AcceptRollout(n, []string{"new"}, true)
	FailRollout(n, "new")
	AcceptRollout(n, []string{"new"}, false)
	require.True(t, IsRevisionFailed(n, "new"), "a request proves nothing")
	MarkRevisionProven(n, "new")
	require.False(t, IsRevisionFailed(n, "new"))

	u := &workload.NodeStates{ByOrdinal: map[int]workload.NodeState{0: {PodRevision: "new", TemplateRevision: "new"}, 1: {PodRevision: "old", TemplateRevision: "new", IsOutdated: true}}}
	pruneRollouts(n, u)
	require.True(t, IsRevisionIrreversible(n, "new"))
	u.ByOrdinal[1] = u.ByOrdinal[0]
	pruneRollouts(n, u)
	require.Empty(t, n.Status.Rollouts)
}
