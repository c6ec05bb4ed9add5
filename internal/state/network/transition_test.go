package network

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestTheTransitionOfAFurtherNodeFollowsItsName(t *testing.T) {
	t.Parallel()
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload = v1alpha1.WorkloadSpec{StatefulSet: "validator", Nodes: []v1alpha1.NodeSpec{{Name: "east", SignsFor: "validator-1"}, {Name: "west", SignsFor: "validator-1"}}}
	west, _ := roster.LayoutOf(n).Ordinal("west")
	SetTransition(n, west, &v1alpha1.Transition{Kind: v1alpha1.TransitionRestart})
	require.Len(t, n.Status.Roster, 1)
	require.Nil(t, RosterEntryOf(n, 1).Transition)

	store := &Store{}
	store.FreezeOrdinals(n)
	slices.Reverse(n.Spec.Workload.Nodes)
	require.Equal(t, "restart of west", DescribeTransitions(n))
	require.Equal(t, roster.Ordinals{west}, NodesInTransition(store.WithFrozenOrdinals(n)), "a running step keeps its ordinals")

	n.Spec.Workload.Nodes = n.Spec.Workload.Nodes[1:]
	require.Empty(t, NodesInTransition(n))
	SetTransition(n, 1, nil)
	require.Empty(t, RosterEntryOf(n, 1).FurtherNodes)
}
