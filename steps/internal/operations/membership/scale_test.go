package membership

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// five is a census at height 100 of five replicas of which the first four are
// in consensus; last is the fifth.
func five(last census.Validator) *census.Census {
	c := &census.Census{Height: 100, NodeStates: asked(5), Power: quorum.Power{Total: 500, Live: 500}}
	for o := range 4 {
		c.Validators = append(c.Validators, census.Validator{
			Ordinal: o, Pod: &corev1.Pod{}, SetEntry: &chain.SetMember{Power: 100}, StakingRecord: chain.StakingRecord{Status: chain.Bonded},
		})
	}
	last.Ordinal = 4
	c.Validators = append(c.Validators, last)
	return c
}

// asked are units of which so many pods are asked for.
func asked(replicas int32) *workload.NodeStates {
	return workload.NodeStatesOf(roster.Layout{}, &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Replicas: &replicas}})
}

// first is so many validators from ordinal 0 on.
func first(t *testing.T, count int) roster.Ordinals {
	t.Helper()
	w, err := roster.Layout{}.ValidatorsForCount(count)
	require.NoError(t, err)
	return w
}

func TestMayStop(t *testing.T) {
	t.Parallel()
	in := &chain.SetMember{Power: 100}
	for name, c := range map[string]struct {
		last  census.Validator
		parts []string // of the refusal; none: it may
	}{
		"one in the set stays": {
			census.Validator{SetEntry: in, StakingRecord: chain.StakingRecord{Status: chain.Bonded}},
			[]string{"at height 100, because they are still in the consensus set: validator-4 (power 100)", "500 of 500 voting power is signing", "kubectl rollcall scale N"},
		},
		"one that unstaked but is still in the set stays": {
			census.Validator{SetEntry: in, StakingRecord: chain.StakingRecord{Status: chain.Unstaking}}, []string{"validator-4 (power 100)"},
		},
		"one whose stake is effective with the next block stays": {
			census.Validator{StakingRecord: chain.StakingRecord{Status: chain.Bonded}}, []string{"they are still staked: validator-4 (Bonded)"},
		},
		"one that waits for a place in the set stays": {
			census.Validator{StakingRecord: chain.StakingRecord{Status: chain.Waiting}}, []string{"validator-4 (Waiting)"},
		},
		"one that left may go":          {census.Validator{StakingRecord: chain.StakingRecord{Status: chain.Unstaking}}, nil},
		"one without a stake may go":    {census.Validator{StakingRecord: chain.StakingRecord{Status: chain.Unstaked}}, nil},
		"one that was jailed may go":    {census.Validator{StakingRecord: chain.StakingRecord{Status: chain.Jailed}}, nil},
		"one that never may return may": {census.Validator{StakingRecord: chain.StakingRecord{Status: chain.Tombstoned}}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			err := checkPodsCanStop(five(c.last), first(t, 4))
			if c.parts == nil {
				require.NoError(t, err)
				return
			}
			require.Equal(t, fault.Refused, fault.CodeOf(err))
			for _, p := range c.parts {
				require.ErrorContains(t, err, p)
			}
		})
	}
	require.NoError(t, checkPodsCanStop(five(census.Validator{SetEntry: in}), first(t, 5)), "nobody is to be stopped")
}

func TestMayStartWaitsForTheOldPod(t *testing.T) {
	t.Parallel()
	c := five(census.Validator{Pod: &corev1.Pod{}})
	c.NodeStates = asked(4)
	waiting, err := checkPodsCanStart(t.Context(), nil, c, first(t, 5), pollHistory{podGoneHeights: map[int]int64{}})
	require.NoError(t, err)
	require.Contains(t, waiting, "the old pod of validator-4 to terminate")
}

func TestMayStartNeedsCommitsToJudgeBy(t *testing.T) {
	t.Parallel()
	c := five(census.Validator{})
	c.NodeStates = asked(4)
	_, err := checkPodsCanStart(t.Context(), nil, c, first(t, 5), pollHistory{podGoneHeights: map[int]int64{}})
	require.Equal(t, fault.Transient, fault.CodeOf(err), "a chain at its first block: %v", err)
}

// signed is a chain whose last 20 commits hold one signature of the key NEW.
type signed struct {
	chain.Adapter
	at   int64 // 0: none
	none bool  // it is a vote for no block
}

func (a signed) Commits(_ context.Context, _ chain.Endpoint, from, to int64) (out []chain.Commit, _ error) {
	for h := from; h <= to; h++ {
		k := chain.Commit{Height: h, Votes: map[string]chain.Vote{}}
		if h == a.at {
			k.Votes["NEW"] = chain.VoteForBlock
			if a.none {
				k.Votes["NEW"] = chain.VoteForNil
			}
		}
		out = append(out, k)
	}
	return out, nil
}

func TestMayStart(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		at, podGoneAt  int64 // heights of the signature, and of the pod's end (100 if not given)
		removedAt      int64 // the height at the end of a scale-down that has removed the validator
		member         *chain.SetMember
		stands, halted bool
		forNil         bool // the signature is a vote for no block
		waits, refuse  string
	}{
		"a key that signed nothing may start":                     {},
		"a member that signs nothing may start":                   {member: &chain.SetMember{}},
		"a key that signed and left is waited for":                {at: 81, waits: "the key of validator-4 to sign nothing for 20 blocks: it signed block 81 of 99"},
		"a key that a scale-down has removed may start":           {at: 90, removedAt: 96},
		"a key that signed after its removal is waited for":       {at: 97, removedAt: 90, waits: "the key of validator-4 to sign nothing for 20 blocks: it signed block 97 of 99"},
		"a removed key that signs elsewhere is refused":           {at: 98, removedAt: 90, podGoneAt: 95, member: &chain.SetMember{}, refuse: "signed block 98, although validator-4 is not running here"},
		"a key that signed 20 blocks ago may start":               {at: 79},
		"a member that signed while its pod ran is waited for":    {at: 98, member: &chain.SetMember{}, waits: "the key of validator-4 to sign nothing for 20 blocks: it signed block 98 of 99; its pod has been gone since block 100"},
		"a key that signs elsewhere and is in the set is refused": {at: 98, podGoneAt: 95, member: &chain.SetMember{}, refuse: "signed block 98, although validator-4 is not running here"},
		"a vote for no block is a sign of life, too":              {at: 98, forNil: true, podGoneAt: 95, member: &chain.SetMember{}, refuse: "signed block 98, although validator-4 is not running here"},
		"whether a chain is halted takes a while to tell":         {at: 98, member: &chain.SetMember{}, stands: true, waits: "a block after height 100; without one, the chain is halted and validator-4 may start"},
		"a validator of a halted chain comes back":                {at: 98, member: &chain.SetMember{}, stands: true, halted: true},
		"one that has left doesn't, halted or not":                {at: 98, stands: true, halted: true, waits: "the key of validator-4 to sign nothing for 20 blocks: it signed block 98 of 99"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			found := five(census.Validator{SetEntry: c.member, Identity: chain.Identity{Address: "NEW"}})
			found.NodeStates = asked(4)
			found.Commits = []chain.Commit{{Height: 99}}
			found.Validators[0].Node = &chain.Node{Height: 100, Peers: 3}
			n := &v1alpha1.ValidatorNetwork{}
			if c.removedAt > 0 {
				n.Status.History = []v1alpha1.Operation{{Type: "scale-down", Phase: v1alpha1.OperationSucceeded, Changed: []string{found.NodeStates.Layout.Name(4)}, Height: c.removedAt}}
			}
			a := signed{at: c.at, none: c.forNil}
			s := &step.Session{Collector: census.Collector{Network: n, Adapter: a}}
			look := pollHistory{chainAdvanced: !c.stands, halted: c.halted, podGoneHeights: map[int]int64{}}
			if c.podGoneAt > 0 {
				look.podGoneHeights[4] = c.podGoneAt
			}
			waiting, err := checkPodsCanStart(t.Context(), s, found, first(t, 5), look)
			if c.refuse != "" {
				require.Equal(t, fault.Refused, fault.CodeOf(err))
				require.ErrorContains(t, err, c.refuse)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.waits, waiting)
		})
	}
}

func TestAReplacementCountsThePodOfTheRetiredValidator(t *testing.T) {
	t.Parallel()
	n, set := &v1alpha1.ValidatorNetwork{}, &appsv1.StatefulSet{}
	n.Spec.Workload.StatefulSet, n.Spec.Retired = "validator", []string{"validator-2"}
	set.Name, set.Spec.Replicas = "validator", new(int32(4))
	c := &census.Census{Height: 15, NodeStates: workload.NodeStatesOf(roster.LayoutOf(n), set)}
	require.Equal(t, "StatefulSet validator scaled from 4 to 5 at height 15", describeScaling(c, c.NodeStates.ValidatorsAfterScaling(roster.Ordinals{0, 1, 3, 4})))
}
