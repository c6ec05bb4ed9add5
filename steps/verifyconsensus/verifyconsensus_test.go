package verifyconsensus

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestAValidatorWithoutAStakeIsNotWaitedForLong(t *testing.T) {
	t.Parallel()
	look := func(since map[int]int64, height int64, status chain.Status, ordinal int) error {
		return checkCanJoin(since, &census.Census{Height: height}, &census.Validator{Ordinal: ordinal, StakingRecord: chain.StakingRecord{Status: status}}, roster.Ordinals{0, 1, 2, 3, 4})
	}
	since := map[int]int64{}
	require.NoError(t, look(since, 10, chain.Unstaked, 4), "its transaction may be effective soon")
	require.NoError(t, look(since, 12, chain.Unstaked, 4))
	err := look(since, 13, chain.Unstaked, 4)
	require.True(t, fault.HasCode(err, fault.TimedOut))
	require.ErrorContains(t, err, "validator-4 has been Unstaked for 3 blocks")

	require.NoError(t, look(since, 14, chain.Bonded, 4), "staked again")
	require.NoError(t, look(since, 15, chain.Unstaked, 4), "counted from here")
	require.NoError(t, look(since, 30, chain.Unstaked, 5), "not wanted")
}

func TestATombstonedValidatorIsToBeReplaced(t *testing.T) {
	t.Parallel()
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload.StatefulSet = "validator"
	c := &census.Census{Height: 20, NodeStates: &workload.NodeStates{Layout: roster.LayoutOf(n)}}
	err := checkCanJoin(map[int]int64{1: 10}, c, &census.Validator{Ordinal: 1, StakingRecord: chain.StakingRecord{Status: chain.Tombstoned}}, roster.Ordinals{0, 1})
	require.ErrorContains(t, err, "kubectl rollcall replace validator-1")
	require.NotContains(t, err.Error(), "scale-up")
}

func TestTheNextSetOfAnIdleChain(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		next   int  // members of the next set: validators 0 and up
		behind bool // the newcomer's node
		want   bool
	}{
		"the newcomer is in it":             {next: 3, want: true},
		"the newcomer isn't":                {next: 2},
		"the newcomer's node isn't synced":  {next: 3, behind: true},
		"somebody who isn't wanted is left": {next: 4},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			found := &census.Census{Height: 100}
			for o := range 4 {
				v := census.Validator{Ordinal: o, Pod: &corev1.Pod{}, Node: &chain.Node{Height: 100, Peers: 3, CatchingUp: c.behind && o == 2}}
				if o < c.next {
					v.SetEntry = &chain.SetMember{Power: 1}
				}
				found.Validators = append(found.Validators, v)
			}
			require.Equal(t, c.want, isReadyForNextBlock(found, roster.Ordinals{0, 1, 2}))
		})
	}
}
