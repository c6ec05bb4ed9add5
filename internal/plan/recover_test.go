package plan_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func rostered(count int) *v1alpha1.ValidatorNetwork {
	n := network()
	for o := range count {
		n.Status.Roster = append(n.Status.Roster, v1alpha1.RosterEntry{Ordinal: int32(o), State: "Bonded", Power: power, JoinedHeight: 1})
	}
	return n
}

func TestWhomARecoveryRestarts(t *testing.T) {
	t.Parallel()
	n, u := rostered(5), running(5).replicas(1).NodeStates
	n.Status.Roster[4] = v1alpha1.RosterEntry{Ordinal: 4, State: "Unbonding", JoinedHeight: 1, LeftHeight: 90}
	require.Equal(t, roster.Ordinals{1, 2, 3}, plan.MissingPods(n, u, first(t, 4)))
	require.Equal(t, roster.Ordinals{0, 1, 2, 3}, plan.NodesToRecover(n, u, first(t, 4)))

	n.Status.Roster[1].Transition = &v1alpha1.Transition{Kind: v1alpha1.TransitionHandover}
	n.Status.Roster[2].Transition = &v1alpha1.Transition{Kind: v1alpha1.TransitionRestart}
	require.Equal(t, roster.Ordinals{0, 2, 3}, plan.NodesToRecover(n, u, first(t, 4)), "only a handover may restart a validator whose key moves")
}

func TestARecoveryLeavesOutOnlySparesWithTheirOwnWorkload(t *testing.T) {
	t.Parallel()
	n, u := rostered(2), running(4).NodeStates
	n.Status.Roster = append(n.Status.Roster, v1alpha1.RosterEntry{Ordinal: 2, State: "Unstaked"}, v1alpha1.RosterEntry{Ordinal: 3, State: "Unstaked"})
	wanted := roster.Ordinals{0, 2} // 1 is only in the set, 2 is only desired, and 3 is a spare
	require.Equal(t, roster.Ordinals{0, 1, 2, 3}, plan.NodesToRecover(n, u, wanted), "one StatefulSet for all")
	u.SharedStatefulSet = nil
	require.Equal(t, roster.Ordinals{0, 1, 2}, plan.NodesToRecover(n, u, wanted), "one StatefulSet for each")
}

func TestARecoveryDoesNotInterruptAnUpgrade(t *testing.T) {
	t.Parallel()
	n, u := rostered(4), running(4).parallel().NodeStates
	require.NoError(t, plan.CheckRecovery(n, u, first(t, 4), ""))
	n.Status.Upgrades = []v1alpha1.UpgradeStatus{{Name: "v2", Height: 100}}
	require.ErrorContains(t, plan.CheckRecovery(n, u, first(t, 4), ""), `upgrade "v2" has started`)
}

func TestARecoveryNeedsThePodsOfAQuorum(t *testing.T) {
	t.Parallel()
	n, half := rostered(4), running(4).replicas(2).NodeStates
	require.NoError(t, plan.CheckQuorumHasPods(n, running(4).replicas(3).NodeStates, 4*power))
	require.NoError(t, plan.CheckQuorumHasPods(n, half, 6*power+1), "external validators complete the quorum")
	err := plan.CheckQuorumHasPods(n, half, 6*power)
	require.Equal(t, fault.Refused, fault.CodeOf(err))
	require.Contains(t, fault.Describe(err).Next, "scale statefulset")
}

func TestWhoseDataMayBeReplaced(t *testing.T) {
	t.Parallel()
	diverged := running(4).serving().haltedChain()
	diverged.Get(2).Divergence = "another app hash"
	for name, c := range map[string]struct {
		facts   facts
		mayMiss int64
		refusal string
	}{
		"a signing validator":                {running(4).serving(), 100, ""},
		"one that is close to jail":          {running(4).serving(), 30, "would be jailed"},
		"one that the quorum needs":          {running(4).serving().silent(0), 100, "validator"},
		"a silent one that is close to jail": {running(4).serving().silent(2), 1, ""},
		"a sound node of a halted chain":     {running(4).serving().haltedChain(), 100, "may need"},
		"a diverged node of a halted chain":  {diverged, 100, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			err := plan.CheckResync(network(), c.facts.Census, c.facts.Get(2), c.mayMiss)
			if c.refusal == "" {
				require.NoError(t, err)
				return
			}
			require.Equal(t, fault.Refused, fault.CodeOf(err))
			require.ErrorContains(t, err, c.refusal)
		})
	}
}

func TestTheSourceOfAHandoverKeepsItsVolume(t *testing.T) {
	t.Parallel()
	for _, source := range []bool{false, true} {
		n, c := rostered(4), running(4)
		c.Get(2).StakingRecord.Status = chain.Moved
		n.Status.Roster[2].State, n.Status.Roster[2].RemoteSigner = v1alpha1.BondState(chain.Moved), source
		next := fault.Describe(plan.CheckResync(n, c.Census, c.Get(2), 100)).Next
		require.Contains(t, next, "in that network")
		require.Equal(t, !source, strings.Contains(next, "empty volume"), next)
	}
}

func TestWhoseDataMayWork(t *testing.T) {
	t.Parallel()
	crashed := corev1.ContainerStatus{Name: "node", State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 1}}}
	for name, c := range map[string]struct {
		change  func(*census.Validator)
		mayWork bool
	}{
		"a node that does not respond": {func(v *census.Validator) { v.Node = nil }, true},
		"a node without peers":         {func(v *census.Validator) { v.Node = &chain.Node{} }, true},
		"a node that has peers":        {func(v *census.Validator) { v.Node = &chain.Node{Peers: 3} }, false},
		"a diverged node":              {func(v *census.Validator) { v.Divergence = "another app hash" }, false},
		"a jailed validator":           {func(v *census.Validator) { v.SetEntry = nil }, false},
		"a node that crashes": {func(v *census.Validator) {
			v.Pod.Spec.Containers, v.Pod.Status = []corev1.Container{{Name: crashed.Name}}, corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{crashed}}
		}, false},
	} {
		f := running(4).serving().silent(2)
		c.change(f.Get(2))
		require.Equal(t, c.mayWork, plan.DataMayBeIntact(f.Census, *f.Get(2)), name)
		require.True(t, plan.DataMayBeIntact(f.Census, *f.Get(1)), "a validator that signs")
	}
}

func TestARecoveryStartsOnlyMembersOfTheSet(t *testing.T) {
	t.Parallel()
	n, u := rostered(6), running(6).replicas(3).NodeStates
	n.Status.Roster[4].State = "Unbonding"                                   // it has power, but is not desired
	n.Status.Roster[5] = v1alpha1.RosterEntry{Ordinal: 5, State: "Unstaked"} // desired, but never staked
	require.Equal(t, roster.Ordinals{3}, plan.MissingPods(n, u, roster.Ordinals{0, 1, 2, 5}))
}
