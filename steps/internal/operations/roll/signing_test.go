package roll

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// bystander is a roll of validator-0, and validator-4, which signed before it and doesn't now.
func bystander() (*roller, *census.Census) {
	votes := map[string]chain.Vote{"E": chain.VoteForBlock}
	c := &census.Census{
		NodeStates: &workload.NodeStates{ByOrdinal: map[int]workload.NodeState{}},
		Commits:    []chain.Commit{{Votes: votes}, {Votes: votes}, {Votes: votes}},
		Validators: []census.Validator{{Ordinal: 4, Identity: chain.Identity{Address: "E"}, SetEntry: &chain.SetMember{}, Node: &chain.Node{}}},
	}
	r := &roller{session: &step.Session{DesiredValidators: roster.Ordinals{0, 4}}, RollingRestart: plan.RollingRestart{DeploysTemplate: true}, restartCount: map[int]int{0: 1}}
	r.recordSigningValidators(c)
	votes["E"] = chain.VoteAbsent
	return r, c
}

func TestARestartedValidatorThatStopsSigningIsRestartedAgain(t *testing.T) {
	t.Parallel()
	r, c := bystander()
	require.Empty(t, r.stoppedSigning(c), "this run has not restarted it")
	r.restartCount[4] = 1
	require.Equal(t, roster.Ordinals{4}, r.stoppedSigning(c))
	r.restartCount[4] = maxRestarts
	require.Empty(t, r.stoppedSigning(c), "no attempt is left")
}

func TestARollThatCostsAValidatorIsNoSuccess(t *testing.T) {
	t.Parallel()
	r, c := bystander()
	require.NoError(t, r.requireNoneJailed(c))
	c.Validators[0].SetEntry, c.Validators[0].StakingRecord.Status = nil, chain.Jailed
	require.ErrorContains(t, r.requireNoneJailed(c), "the chain jailed validator-4 during the roll")
	require.Equal(t, fault.Refused, fault.CodeOf(r.requireNoneJailed(c)))
	r.seenSigning = nil
	require.NoError(t, r.requireNoneJailed(c), "it was jailed before")
}

func TestARollDoesNotWaitForAPodThatWasScaledAway(t *testing.T) {
	t.Parallel()
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload.StatefulSet, n.Spec.Validators = "validator", 5
	for o := range int32(5) {
		n.Status.Roster = append(n.Status.Roster, v1alpha1.RosterEntry{Ordinal: o, State: "Bonded", Power: 100, JoinedHeight: 1})
	}
	r := &roller{session: &step.Session{DesiredValidators: roster.Ordinals{0, 1, 2, 3, 4}}}
	r.session.Network = n
	scaledTo := func(replicas int32) *census.Census {
		return &census.Census{NodeStates: workload.NodeStatesOf(roster.LayoutOf(n), &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Replicas: &replicas}})}
	}
	require.NoError(t, r.requireNoneScaledDown(scaledTo(5)))
	err := r.requireNoneScaledDown(scaledTo(3))
	require.Equal(t, fault.Refused, fault.CodeOf(err))
	require.ErrorContains(t, err, "validator-3 is in the consensus set")
	require.Contains(t, fault.Describe(err).Next, "kubectl rollcall scale 5")
}

func TestARollWaitsBrieflyForASilentValidatorWithPeers(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*batchWait, *census.Census)
		waits  bool
	}{
		"right after a restart":      {func(*batchWait, *census.Census) {}, true},
		"the last block of the wait": {func(_ *batchWait, c *census.Census) { c.Height += resumeBlocks - 1 }, true},
		"the wait is over":           {func(_ *batchWait, c *census.Census) { c.Height += resumeBlocks }, false},
		"the validator signs":        {func(_ *batchWait, c *census.Census) { c.Commits[2].Votes["E"] = chain.VoteForBlock }, false},
		"the node has no peer":       {func(_ *batchWait, c *census.Census) { c.Validators[0].Node.Peers = 0 }, false},
		"the node does not respond":  {func(_ *batchWait, c *census.Census) { c.Validators[0].Node = nil }, false},
		"outside the consensus set":  {func(_ *batchWait, c *census.Census) { c.Validators[0].SetEntry = nil }, false},
		"no previous restart":        {func(next *batchWait, _ *census.Census) { next.justSawBlocks = false }, false},
		"the chain is halted":        {func(next *batchWait, _ *census.Census) { next.chainHalted = true }, false},
	} {
		r, found := bystander()
		found.Height, found.Validators[0].Node.Peers = 100, 1
		next := &batchWait{roller: r, justSawBlocks: true, startHeight: found.Height}
		c.change(next, found)
		require.Equal(t, c.waits, next.findRecentlyDisconnected(found, found.Validators) != nil, name)
	}
}
