package drift_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

func TestAcceptedWorkIsFinishedUnderEveryPolicy(t *testing.T) {
	t.Parallel()
	pending := func(t v1alpha1.Transition) func(*scene) { return func(s *scene) { network.SetTransition(s.n, 2, &t) } }
	for name, c := range map[string]struct {
		change func(*scene)
		kind   diag.Reason
		repair string
	}{
		"a restart":                    {pending(v1alpha1.Transition{Kind: v1alpha1.TransitionRestart}), drift.TransitionPending, "roll"},
		"a rollback":                   {pending(v1alpha1.Transition{Kind: v1alpha1.TransitionRollback}), drift.TransitionPending, "roll"},
		"a rotation":                   {pending(v1alpha1.Transition{Kind: v1alpha1.TransitionRotate}), drift.TransitionPending, "rotate"},
		"a handover":                   {pending(v1alpha1.Transition{Kind: v1alpha1.TransitionHandover}), drift.TransitionPending, "handover"},
		"a handover that needs a user": {pending(v1alpha1.Transition{Kind: v1alpha1.TransitionHandover, Stalled: "stop the other signer"}), drift.TransitionPending, ""},
		"an upgrade that is near":      {func(s *scene) { s.o.Upgrades = drift.Upgrades{PlannedName: "v2", IsDue: true} }, drift.UpgradePending, "upgrade"},
		"a node that has halted late": {func(s *scene) {
			s.o.Upgrades = drift.Upgrades{StartedName: "v2", RemainingWork: "halted", CanProgress: true}
		}, drift.UpgradeIncomplete, "upgrade"},
		"a node that is behind": {func(s *scene) { s.o.Upgrades = drift.Upgrades{StartedName: "v2", RemainingWork: "behind"} }, drift.UpgradeIncomplete, ""},
		"a strategy that a run left": {func(s *scene) {
			s.c.NodeStates.ByOrdinal[0] = workload.NodeState{ExpectsPod: true, OnDeleteReason: workload.OnDeleteForRestart}
		}, drift.StrategyOverridden, "roll"},
	} {
		for _, policy := range []v1alpha1.DriftPolicy{v1alpha1.DriftAdopt, v1alpha1.DriftReport} {
			s := settled(5)
			s.n.Spec.Drift.Policy = policy
			c.change(s)
			r := drift.Find(s.n, s.c, s.o)
			require.Equal(t, string(c.kind), r.Reason(), name)
			if c.repair == "" {
				require.Nil(t, r.Repair, name)
				continue
			}
			want := &drift.Repair{Operation: c.repair, DesiredCount: 5, IsResumption: true, ForUpdateStrategy: c.kind == drift.StrategyOverridden}
			require.Equal(t, want, r.Repair, name)
		}
	}
}

func TestAFailedRevisionOutlivesOtherOperations(t *testing.T) {
	t.Parallel()
	s := settled(5).waits(5).rolls()
	network.FailRollout(s.n, "new")
	s.ended("scale-up", 5, v1alpha1.OperationSucceeded)
	r := drift.Find(s.n, s.c, s.o)
	require.Nil(t, r.Repair)
	require.Contains(t, r.BlockedReason.String(), "a roll of this template failed")
}

func TestAPodThatAStalledTransitionHoldsBackIsCreated(t *testing.T) {
	s := settled(5)
	s.c.NodeStates.SharedStatefulSet.Spec.PodManagementPolicy = appsv1.OrderedReadyPodManagement
	s.c.Get(2).Pod.Status.Conditions, s.c.Get(4).Pod = nil, nil
	for _, v := range s.c.Validators {
		s.c.NodeStates.ByOrdinal[v.Ordinal] = workload.NodeState{ExpectsPod: true, Pod: v.Pod, IsRolloutPaused: true}
	}
	require.Nil(t, drift.Find(s.n, s.c, s.o).Repair, "the lower pod may become ready by itself")

	network.SetTransition(s.n, 2, &v1alpha1.Transition{Kind: v1alpha1.TransitionHandover, Stalled: "stop the other signer"})
	require.Equal(t, &drift.Repair{Operation: "roll", DesiredCount: 5, IsResumption: true}, drift.Find(s.n, s.c, s.o).Repair)
}

func TestAStalledTransitionOfAMemberStopsAScaleUp(t *testing.T) {
	t.Parallel()
	s := settled(5).out(4, chain.Unstaked)
	require.NotNil(t, drift.Find(s.n, s.c, s.o).Repair)
	network.SetTransition(s.n, 2, &v1alpha1.Transition{Kind: v1alpha1.TransitionHandover, Stalled: "stop the other signer"})
	r := drift.Find(s.n, s.c, s.o)
	require.Nil(t, r.Repair)
	require.Contains(t, r.BlockedReason.String(), "validator-2 has an unfinished handover")
}
