package network

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestScalesDown(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		replicas, bonded int32 // no replicas: a workload for each validator
		wanted           int
		down             bool
	}{
		"fewer than run":                {replicas: 5, bonded: 5, wanted: 4, down: true},
		"as many as run":                {replicas: 4, bonded: 4, wanted: 4},
		"a pod without a stake":         {replicas: 4, bonded: 3, wanted: 4},
		"a stake without a pod":         {replicas: 4, bonded: 5, wanted: 4, down: true},
		"pods must come back first":     {replicas: 3, bonded: 5, wanted: 4},
		"own workloads, fewer stakes":   {bonded: 5, wanted: 4, down: true},
		"own workloads, as many stakes": {bonded: 4, wanted: 4},
	} {
		n := &v1alpha1.ValidatorNetwork{Status: v1alpha1.ValidatorNetworkStatus{Bonded: c.bonded}}
		var shared *appsv1.StatefulSet
		if c.replicas > 0 {
			shared = &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Replicas: &c.replicas}}
		}
		require.Equal(t, c.down, NeedsScaleDown(n, roster.LayoutOf(n), shared, c.wanted), name)
	}
}

func TestAHalfFinishedReplacementNeedsAScaleUp(t *testing.T) {
	t.Parallel()
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload = v1alpha1.WorkloadSpec{StatefulSet: "{name}", Names: []string{"a", "b", "c", "d", "e", "f"}}
	n.Spec.Retired, n.Status.Retired, n.Status.Bonded = []string{"b", "c"}, []string{"b", "c"}, 5
	for o, name := range n.Spec.Workload.Names[:5] {
		n.Status.Roster = append(n.Status.Roster, v1alpha1.RosterEntry{Ordinal: int32(o), Name: name, State: "Bonded"})
	}
	require.False(t, NeedsScaleDown(n, roster.LayoutOf(n), nil, 4), "f has yet to join")
	require.True(t, NeedsScaleDown(n, roster.LayoutOf(n), nil, 3))
}
