package drift_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
)

func TestADivergedValidatorIsNotUnjailed(t *testing.T) {
	t.Parallel()
	s := settled(7).out(2, chain.Jailed)
	s.n.Spec.Safety.Unjail = true
	s.c.Get(2).Divergence = "the node has another app hash"
	r := drift.Find(s.n, s.c, s.o)
	require.Equal(t, drift.Diverged, r.Differences[0].Reason, r.Summary())
	require.Nil(t, r.Repair)
}

func TestADeclaredHaltHeightIsRolledOutUnlessItIsTooNear(t *testing.T) {
	t.Parallel()
	find := func(height int64) drift.Report {
		s := settled(4)
		s.c.BlockInterval, s.n.Spec.Upgrades = time.Second, []v1alpha1.UpgradeSpec{plan.HaltHeightUpgradeSpec(height, "chain:v2")}
		for o := range 4 {
			s.c.NodeStates.ByOrdinal[o] = workload.NodeState{ExpectsPod: true, Pod: s.c.Get(o).Pod, TemplateImage: "chain:v1", IsRolloutPaused: true}
		}
		r := drift.Find(s.n, s.c, s.o)
		require.Len(t, r.Differences, 1, r.Summary())
		require.Equal(t, drift.HaltHeightPending, r.Differences[0].Reason)
		return r
	}
	require.Equal(t, operation.Roll, find(1000).Repair.Operation)
	require.Nil(t, find(110).Repair)
}

func TestOnlyItsOwnHaltHeightDelaysAnUpgrade(t *testing.T) {
	t.Parallel()
	for height, want := range map[int64]string{200: operation.Upgrade, 1000: operation.Roll} {
		s := settled(4)
		s.c.BlockInterval, s.n.Spec.Upgrades = time.Second, []v1alpha1.UpgradeSpec{plan.HaltHeightUpgradeSpec(1000, "chain:v3")}
		s.o.Upgrades = drift.Upgrades{PlannedName: "next", Height: height, IsDue: true}
		for o := range 4 {
			s.c.NodeStates.ByOrdinal[o] = workload.NodeState{ExpectsPod: true, Pod: s.c.Get(o).Pod, TemplateImage: "chain:v1"}
		}
		require.Equal(t, want, drift.Find(s.n, s.c, s.o).Repair.Operation, "upgrade at %d", height)
	}
}
