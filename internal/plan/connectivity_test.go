package plan

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/mesh"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// connected returns the census of signing validators of equal power. Their nodes have their ordinals as
// IDs, and list these peers; "-" is a node that does not respond.
func connected(peers ...string) (*v1alpha1.ValidatorNetwork, *census.Census) {
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Workload.StatefulSet = "validator"
	votes, total := map[string]chain.Vote{}, int64(100*len(peers))
	c := &census.Census{
		NodeStates: &workload.NodeStates{Layout: roster.LayoutOf(n)}, Mesh: mesh.Mesh{}, Power: quorum.Power{Total: total, Live: total},
		Commits: []chain.Commit{{Votes: votes}, {Votes: votes}, {Votes: votes}},
	}
	for o, list := range peers {
		member := chain.SetMember{Address: fmt.Sprint(o), Power: 100}
		votes[member.Address], c.ConsensusSet.Members = chain.VoteForBlock, append(c.ConsensusSet.Members, member)
		c.Validators = append(c.Validators, census.Validator{Ordinal: o, Identity: chain.Identity{Address: member.Address}, SetEntry: &member})
		links := chain.PeerConnections{ID: member.Address}
		for id := range strings.FieldsSeq(list) {
			links.Peers = append(links.Peers, chain.Peer{ID: id})
		}
		if list != "-" {
			c.Mesh[o] = mesh.Node{PeerConnections: links}
		}
	}
	return n, c
}

func TestAQuorumStaysConnectedDuringARestart(t *testing.T) {
	t.Parallel()
	for name, k := range map[string]struct {
		peers   []string
		left    roster.Ordinals
		next    roster.Ordinals
		refusal string
	}{
		"a full mesh":                      {peers: []string{"1 2 3", "0 2 3", "0 1 3", "0 1 2"}, left: roster.Ordinals{0, 1}, next: roster.Ordinals{0}},
		"the center of a star goes last":   {peers: []string{"1 2 3", "0", "0", "0"}, left: roster.Ordinals{0, 1}, next: roster.Ordinals{1}},
		"only the center is left":          {peers: []string{"3", "3", "3", "0 1 2"}, left: roster.Ordinals{3}, refusal: "kubectl rollcall roll validator-1 validator-2"},
		"a sentry for each validator":      {peers: []string{"a", "b", "c", "d"}, left: roster.Ordinals{0}, next: roster.Ordinals{0}},
		"full nodes connect no validators": {peers: []string{"3 a", "3 b", "3 c", "0 1 2"}, left: roster.Ordinals{3}, refusal: "it is the only connection of"},
		"a shared sentry":                  {peers: []string{"3 s", "3 s", "3 s", "0 1 2"}, left: roster.Ordinals{3}, next: roster.Ordinals{3}},
		"a node that does not respond":     {peers: []string{"1 2 3", "0 2 3", "0 1 3", "-"}, left: roster.Ordinals{0}, refusal: "the peers of validator-3 are unknown"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n, c := connected(k.peers...)
			var signing []census.Validator
			for _, o := range k.left {
				signing = append(signing, *c.Get(o))
			}
			batch, err := signingBatch(n, c, signing, 1)
			require.Equal(t, k.next, ordinalsOf(batch))
			if k.refusal == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, k.refusal)
			}
		})
	}
}

func TestExternalValidatorsCountWhileANodeReachesTheOutside(t *testing.T) {
	t.Parallel()
	n, c := connected("1 2 3 4", "0 2 3", "0 1 3", "0 1 2", "-")
	c.Validators[4].StakingRecord.Status, c.Validators[4].SetEntry = chain.Moved, nil
	_, err := signingBatch(n, c, c.Validators[1:2], 1)
	require.NoError(t, err, "with a key that has moved to another network")
	c.Validators, c.UnmanagedValidators = c.Validators[:4], c.ConsensusSet.Members[4:]
	_, err = signingBatch(n, c, c.Validators[1:2], 1)
	require.NoError(t, err)
	_, err = signingBatch(n, c, c.Validators[:1], 1)
	require.ErrorContains(t, err, "the only connection to the external validators")
	require.ErrorIs(t, CheckNoSoleRelay(c, roster.Ordinals{0, 1, 2, 3}), errOnlyGateway)
}

func TestAHubThatDoesNotReportItsPeersPermitsNothing(t *testing.T) {
	t.Parallel()
	_, c := connected("-", "0", "0", "0")
	c.Get(0).Pod = &corev1.Pod{Status: corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}}}
	require.ErrorContains(t, CheckNoSoleRelay(c, roster.Ordinals{0, 1, 2, 3}), "the peers of validator-0 are unknown")
}

func TestASilentNodeMayRelayForAnUnreportedPeer(t *testing.T) {
	t.Parallel()
	refuse := func(peers ...string) error {
		_, c := connected(peers...)
		c.Get(3).Pod, c.Commits[0].Votes["2"] = &corev1.Pod{}, chain.VoteAbsent
		return CheckNonSigningRestart(c, *c.Get(2))
	}
	require.ErrorContains(t, refuse("1", "0 2", "1 3", "-", "3"), "the peers of validator-3 are unknown")
	require.ErrorContains(t, refuse("1", "0 2", "1 3", "-"), "the peers of validator-3 are unknown")
	require.NoError(t, refuse("1 2 3", "0 2 3", "0 1 3", "-"), "other nodes reach that peer")
}

func TestAHubWithoutVotesIsNotDownAfterOneFailedQuery(t *testing.T) {
	t.Parallel()
	const hubIP = "10.0.0.7"
	restart := func(connectedTo string, ready corev1.ConditionStatus) error {
		_, c := connected("-", "0", "0", "0")
		c.Get(0).SetEntry, c.ConsensusSet.Members, c.Power = nil, c.ConsensusSet.Members[1:], quorum.Power{Total: 300, Live: 300}
		c.Get(0).Pod = &corev1.Pod{Status: corev1.PodStatus{PodIP: hubIP, Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}}}}
		for _, node := range c.Mesh {
			node.Peers[0].IP = connectedTo
		}
		return CheckNonSigningRestart(c, *c.Get(0))
	}
	require.ErrorContains(t, restart(hubIP, corev1.ConditionTrue), "the peers of validator-0 are unknown")
	require.NoError(t, restart("10.0.0.8", corev1.ConditionTrue), "another node is the hub")
	require.NoError(t, restart(hubIP, corev1.ConditionFalse), "the node has failed")
}

func TestASilentValidatorMakesNoHub(t *testing.T) {
	t.Parallel()
	_, c := connected("1 2 3 4", "0 2 3 4", "0 1 3 4", "0 1 2 4", "-")
	c.Validators, c.UnmanagedValidators = c.Validators[:4], c.ConsensusSet.Members[4:]
	c.Commits[0].Votes["3"], c.Power.Live = chain.VoteAbsent, 400
	require.NoError(t, CheckNoSoleRelay(c, roster.Ordinals{0, 1, 2, 3}))
}

func TestAMissedVoteDoesNotExposeADependent(t *testing.T) {
	t.Parallel()
	_, c := connected("1 2 3 4", "0 2 3", "0 1 3", "0 1 2", "0")
	c.Commits[2].Votes = maps.Clone(c.Commits[2].Votes)
	c.Commits[2].Votes["4"] = chain.VoteAbsent
	c.Get(4).Pod = &corev1.Pod{Status: corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}}}
	require.False(t, c.CountsAsLive("4"))
	require.Equal(t, roster.Ordinals{4}, ValidatorsDependingOn(c, *c.Get(0)))
	require.ErrorContains(t, CheckRemovalConnectivity(c, roster.Ordinals{0}), "validator-4 would have no connection")
}

func TestOnlyNodesThatCannotBeVotingAreCutOff(t *testing.T) {
	t.Parallel()
	power := map[int]int64{0: 100, 1: 100, 2: 100, 3: 100}
	for want, peers := range map[string][]string{
		"[[3]]":           {"1 2", "0", "0", ""},
		"[[0] [1] [2 3]]": {"", "", "3", "2"},
		"[[0 1]]":         {"1", "0", "sentry", "sentry"},
		"[]":              {"1 2 3", "0", "0", "0"},
	} {
		_, c := connected(peers...)
		require.Equal(t, want, fmt.Sprint(IsolatedGroups(roster.Layout{}, c.Mesh, power, 400)), peers)
	}
}

func TestALoneNodeWithAQuorumIsCutOffOnlyInBlockSync(t *testing.T) {
	t.Parallel()
	power := map[int]int64{0: 30, 1: 70}
	for catchingUp, want := range map[bool]string{false: "[[0]]", true: "[[0] [1]]"} {
		_, c := connected("", "")
		node := c.Mesh[1]
		node.Head.CatchingUp = catchingUp
		c.Mesh[1] = node
		require.Equal(t, want, fmt.Sprint(IsolatedGroups(roster.Layout{}, c.Mesh, power, 100)))
	}
}

func TestARefusalNamesTheStakeOfAValidatorThatNoQuorumCanSpare(t *testing.T) {
	t.Parallel()
	n, c := connected("1 2", "0 2", "0 1")
	_, err := signingBatch(n, c, c.Validators, 1)
	require.ErrorContains(t, err, "validator-0 has a third of the voting power or more")
	require.NotContains(t, err.Error(), "not signing")
}

func TestWhichDependentDialsItsPeersAgain(t *testing.T) {
	t.Parallel()
	n, c := connected("3", "3", "3", "0 1 2")
	for i := range c.Validators {
		c.Validators[i].Pod = &corev1.Pod{Status: corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}}}
	}
	refusal := CheckRestart(n, c, 3)
	require.Equal(t, c.Get(1), NextRestartToReconnect(n, c, refusal, nil, 2))
	require.Equal(t, c.Get(2), NextRestartToReconnect(n, c, refusal, map[int]int{1: 1}, 2), "the one with the fewest restarts")
	require.Nil(t, NextRestartToReconnect(n, c, refusal, map[int]int{1: 2, 2: 2}, 2))
	require.Nil(t, NextRestartToReconnect(n, c, errors.New("another refusal"), nil, 2))
	c.NodeStates.ByOrdinal = map[int]workload.NodeState{1: {PodRevision: "lost"}}
	require.Equal(t, c.Get(2), NextRestartToReconnect(n, c, refusal, nil, 2), "a pod must be able to keep its revision")
}

// withLateMember makes every pod ready, and lets validator 0 sign every other block, except for the last few.
func withLateMember(c *census.Census, missed int) {
	for i := range c.Validators {
		v := &c.Validators[i]
		v.Pod = &corev1.Pod{Status: corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}}}
		v.StakingRecord.Status = chain.Bonded
	}
	var commits []chain.Commit
	for i, vote := range strings.Repeat(".S", 25) + strings.Repeat(".", missed) {
		votes := maps.Clone(c.Commits[0].Votes)
		if vote != 'S' {
			votes["0"] = chain.VoteAbsent
		}
		commits = append(commits, chain.Commit{Height: int64(i + 1), Votes: votes})
	}
	c.SetHistory(commits)
}

func TestALateMemberThatMayHaveStoppedPermitsNoRedialAndNoResend(t *testing.T) {
	t.Parallel()
	for missed, permitted := range map[int]bool{0: true, 5: false} {
		n, c := connected("3", "3", "3", "0 1 2")
		withLateMember(c, missed)
		require.True(t, c.CountsAsLive("0"), "late votes explain %d missed blocks", missed)
		refusal := &DependentsError{Dependents: roster.Ordinals{1, 2}}
		assert.Equal(t, permitted, NextRestartToReconnect(n, c, refusal, nil, 2) != nil, "a redial after %d missed blocks", missed)

		n, c = connected("1 2 3 4", "0 2 3 4", "0 1 3 4", "0 1 2 4", "0 1 2 3")
		withLateMember(c, missed)
		for _, kind := range []v1alpha1.TxKind{v1alpha1.TxRotate, v1alpha1.TxUnstake} {
			err := CheckResend(n, c, kind, roster.Ordinals{3}, 0)
			assert.Equal(t, permitted, err == nil, "%s after %d missed blocks: %v", kind, missed, err)
		}
	}
}
