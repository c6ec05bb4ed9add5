package census_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/diag"
)

func TestEachValidatorHasOneVerdict(t *testing.T) {
	t.Parallel()
	const signing, silent = "SSSSSSSSSS", "SSSSSSSAAA"
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	type change func(*census.Census, *census.Validator)
	deleted := func(ago time.Duration) change {
		return func(_ *census.Census, v *census.Validator) {
			v.Pod.DeletionTimestamp = &metav1.Time{Time: now.Add(-ago)}
		}
	}
	waiting := func(reason string) change {
		return func(_ *census.Census, v *census.Validator) {
			v.Pod.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason}}}}
		}
	}
	outside := func(s chain.Status) change {
		return func(_ *census.Census, v *census.Validator) { v.SetEntry, v.StakingRecord.Status = nil, s }
	}
	for name, c := range map[string]struct {
		line    string
		change  change
		state   census.State
		reason  diag.Reason
		message string
	}{
		"it signs":                          {signing, nil, census.Healthy, census.ReasonSigning, ""},
		"it signed, but its pod terminates": {signing, deleted(-time.Minute), census.Degraded, census.ReasonPodTerminating, ""},
		"it signed, but its pod is gone":    {signing, func(_ *census.Census, v *census.Validator) { v.Pod = nil }, census.Degraded, census.ReasonPodMissing, ""},
		"it signed before a halt":           {signing, func(c *census.Census, _ *census.Validator) { c.Progress = census.ChainHalted }, census.Down, census.ReasonHalted, ""},
		"it has just joined":                {"--------NN", nil, census.Degraded, census.ReasonJoining, ""},
		"nothing explains its silence":      {silent, nil, census.Down, census.ReasonNotSigning, ""},
		"its Kubernetes node is lost": {
			silent, func(_ *census.Census, v *census.Validator) {
				v.Pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse}, {Type: corev1.ContainersReady, Status: corev1.ConditionTrue}}
			}, census.Down, census.ReasonNodeLost, "Kubernetes node worker-2 of pod validator-0 does not respond",
		},
		"its pod is not ready": {
			silent, func(_ *census.Census, v *census.Validator) { v.Pod.Status.Conditions = nil }, census.Down, census.ReasonPodNotReady, "validator-0 on Kubernetes node worker-2",
		},
		"its pod outlives its deletion": {silent, deleted(time.Minute), census.Down, census.ReasonPodOverdue, "validator-0 on Kubernetes node worker-2 is past its deletion time 2026-01-01T11:59:00Z"},
		"its container crashes":         {silent, waiting("CrashLoopBackOff"), census.Down, census.ReasonPodCrashing, ""},
		"its image is missing":          {silent, waiting("ErrImagePull"), census.Down, census.ReasonPodStuck, ""},
		"its RPC is down":               {silent, func(_ *census.Census, v *census.Validator) { v.Node, v.NodeErr = nil, errors.New("refused") }, census.Down, census.ReasonNodeUnreachable, ""},
		"its consensus has failed":      {silent, func(_ *census.Census, v *census.Validator) { v.Node.Height = 98 }, census.Down, census.ReasonNotSynced, ""},
		"its node has no peers": {
			silent, func(c *census.Census, v *census.Validator) {
				c.ConsensusSet.Members, v.Node.Peers, v.Node.CatchingUp = append(c.ConsensusSet.Members, chain.SetMember{Address: "B", Power: 9}), 0, true
			}, census.Down, census.ReasonNoPeers, "the node has no peers",
		},
		"its node has another key": {silent, func(_ *census.Census, v *census.Validator) { v.Node.Address = "B" }, census.Down, census.ReasonWrongKey, "consensus key B"},
		"it is jailed":             {silent, outside(chain.Jailed), census.Inactive, census.ReasonJailed, ""},
		"it is tombstoned":         {silent, outside(chain.Tombstoned), census.Inactive, census.ReasonTombstoned, ""},
		"the active set is full":   {silent, outside(chain.Waiting), census.Inactive, census.ReasonOutsideActiveSet, ""},
		"it is unstaking":          {silent, outside(chain.Unstaking), census.Inactive, census.ReasonNotStaked, ""},
		"its key was handed over":  {signing, outside(chain.Moved), census.Inactive, census.ReasonKeyMoved, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			found := votes(map[string]string{"A": c.line})
			found.Height, found.TakenAt, found.ConsensusSet.Members = 110, now, []chain.SetMember{{Address: "A", Power: 1}}
			v := census.Validator{
				Identity: chain.Identity{Address: "A"}, SetEntry: &found.ConsensusSet.Members[0], StakingRecord: chain.StakingRecord{Status: chain.Bonded},
				Node: &chain.Node{Address: "A", Height: 110, Peers: 3},
				Pod: &corev1.Pod{
					ObjectMeta: metav1.ObjectMeta{Name: "validator-0"}, Spec: corev1.PodSpec{NodeName: "worker-2"},
					Status: corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}},
				},
			}
			if c.change != nil {
				c.change(found, &v)
			}
			got := found.Health(v)
			require.Equal(t, c.state, got.State)
			require.Equal(t, c.reason, got.Reason)
			require.Contains(t, got.Message, c.message)
		})
	}
}

func TestTheChainHasOneVerdict(t *testing.T) {
	t.Parallel()
	all, most := quorum.Power{Total: 4, Live: 4}, quorum.Power{Total: 4, Live: 3}
	for reason, c := range map[diag.Reason]struct {
		census census.Census
		state  census.State
	}{
		census.ReasonProducing:            {census.Census{Power: all}, census.Healthy},
		census.ReasonIdle:                 {census.Census{Power: all, Progress: census.ChainAwaitingTx}, census.Healthy},
		census.ReasonValidatorsNotSigning: {census.Census{Power: most}, census.Degraded},
		census.ReasonHalted:               {census.Census{Power: all, Progress: census.ChainHalted}, census.Down},
	} {
		got := c.census.ChainHealth()
		require.Equal(t, reason, got.Reason)
		require.Equal(t, c.state, got.State, reason)
	}
}

func TestFaultsCountOnlyProvenSigners(t *testing.T) {
	t.Parallel()
	c := votes(map[string]string{"A": "SSSSSSSSSS", "B": "SSSSSSSSSS", "C": "SSSSSSSSSS", "D": "-------SSS"})
	for _, address := range []string{"A", "B", "C", "D"} {
		c.ConsensusSet.Members = append(c.ConsensusSet.Members, chain.SetMember{Address: address, Power: 1})
		c.Validators = append(c.Validators, census.Validator{Identity: chain.Identity{Address: address}})
	}
	c.Power = quorum.Power{Total: 4, Live: 4}
	require.Equal(t, 1, c.TolerableFailures(3))
	require.Zero(t, c.TolerableFailures(5), "the new validator has signed three of five blocks")
	c.Progress = census.ChainHalted
	require.Zero(t, c.TolerableFailures(3), "the chain is halted")
}
