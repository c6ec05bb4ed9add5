package plan_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestTheFirstPlanMustMatchTheChain(t *testing.T) {
	t.Parallel()
	const bonded, spare = chain.Bonded, chain.Unstaked
	for name, c := range map[string]struct {
		states   []chain.Status // of a, b, c and d
		retired  []string       // in the spec
		removes  []string
		count    int
		explicit bool
		refused  bool
	}{
		"the spare is last":                       {states: []chain.Status{bonded, bonded, bonded, spare}, count: 4},
		"the spare precedes a bonded validator":   {states: []chain.Status{bonded, spare, bonded, bonded}, count: 3, explicit: true, refused: true},
		"the spare precedes a jailed validator":   {states: []chain.Status{bonded, spare, bonded, chain.Jailed}, count: 3, explicit: true, refused: true},
		"the spare is retired":                    {states: []chain.Status{bonded, spare, bonded, bonded}, retired: []string{"b"}, count: 3},
		"a user asks for all of them":             {states: []chain.Status{bonded, spare, bonded, bonded}, count: 4, explicit: true},
		"only the manifest asks for all of them":  {states: []chain.Status{bonded, spare, bonded, bonded}, count: 4, refused: true},
		"a tombstoned validator has left":         {states: []chain.Status{bonded, bonded, spare, chain.Tombstoned}, count: 2},
		"removing the spare would drop the last":  {states: []chain.Status{bonded, spare, bonded, bonded}, removes: []string{"b"}, count: 2, refused: true},
		"a removal from too low a count":          {states: []chain.Status{bonded, bonded, bonded, bonded}, removes: []string{"b"}, count: 2, refused: true},
		"a removal from the count of the chain":   {states: []chain.Status{bonded, bonded, bonded, bonded}, removes: []string{"b"}, count: 3},
		"a user asks for fewer than have a stake": {states: []chain.Status{bonded, bonded, bonded, bonded}, count: 3, explicit: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := &v1alpha1.ValidatorNetwork{}
			n.Spec.Workload, n.Spec.Retired = v1alpha1.WorkloadSpec{StatefulSet: "{name}", Names: []string{"a", "b", "c", "d"}}, c.retired
			found := &census.Census{NodeStates: &workload.NodeStates{Layout: roster.LayoutOf(n)}}
			for o, state := range c.states {
				found.Validators = append(found.Validators, census.Validator{Ordinal: o, StakingRecord: chain.StakingRecord{Status: state}})
			}
			order, err := found.NodeStates.Layout.WithRetired(c.removes)
			require.NoError(t, err)
			wanted, err := order.ValidatorsForCount(c.count)
			require.NoError(t, err)
			err = plan.CheckFirstPlan(found, order, wanted, c.explicit)
			if !c.refused {
				require.NoError(t, err)
				return
			}
			require.Equal(t, fault.Refused, fault.CodeOf(err), "%v", err)
		})
	}
}

func TestAReplacementLastsUntilTheSuccessorHasAStake(t *testing.T) {
	t.Parallel()
	n := network()
	n.Spec.Retired = []string{"validator-1"}
	for status, want := range map[chain.Status]bool{chain.Unstaked: true, chain.Unstaking: true, chain.Jailed: false, chain.Waiting: false} {
		f := running(4).add(4, status)
		require.False(t, plan.HasUnstakedReplacement(f.Census, first(t, 5)), "no member is retired")
		f.NodeStates.Layout = roster.LayoutOf(n)
		require.Equal(t, want, plan.HasUnstakedReplacement(f.Census, roster.Ordinals{0, 2, 3, 4}), status)
	}
}
