package plan_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/mesh"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/pdb"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// midnight is when the first of the last commits was made; there is one each second.
var midnight = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// ready gives each validator a ready pod with its ordinal as a label.
func (f facts) ready() facts {
	for i := range f.Commits {
		f.Commits[i].Time = midnight.Add(time.Duration(i) * time.Second)
	}
	for i := range f.Validators {
		v := &f.Validators[i]
		v.Pod = &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"validator": fmt.Sprint(v.Ordinal)}}}
		v.Pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		f.NodeStates.ByOrdinal[v.Ordinal] = workload.NodeState{Pod: v.Pod.DeepCopy()} // what happens to it, the census doesn't know
	}
	return f
}

// restarted lets a validator's process have begun so many blocks ago.
func (f facts) restarted(o, blocks int) facts {
	began := midnight.Add(time.Duration(len(f.Commits)-blocks)*time.Second - time.Millisecond)
	f.NodeStates.ByOrdinal[o].Pod.Status.ContainerStatuses = []corev1.ContainerStatus{
		{State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(began)}}},
	}
	return f
}

func (f facts) ending(o int) facts {
	f.NodeStates.ByOrdinal[o].Pod.DeletionTimestamp = &metav1.Time{}
	return f
}

func (f facts) unready(o int) facts {
	f.NodeStates.ByOrdinal[o].Pod.Status.Conditions = nil
	return f
}

// surplus makes a validator's pod one that a scale-down has yet to remove.
func (f facts) surplus(o int) facts {
	f.NodeStates.ByOrdinal[o] = workload.NodeState{Pod: f.NodeStates.ByOrdinal[o].Pod, TemplateRevision: "v1"}
	return f
}

func (f facts) withStake(o int, power int64) facts {
	f.Get(o).StakingRecord.Power = power
	return f
}

func (f facts) haltedChain() facts {
	f.Progress = census.ChainHalted
	return f
}

// budgetsFor returns a budget of maxUnavailable 1 for each of the ordinals.
func budgetsFor(ordinals ...string) (all []pdb.Budget) {
	for _, o := range ordinals {
		all = append(all, pdb.NewBudget(policyv1.PodDisruptionBudgetSpec{MaxUnavailable: new(intstr.FromInt32(1))}, labels.SelectorFromSet(labels.Set{"validator": o}), 1))
	}
	return all
}

func TestWhoMayBeDrained(t *testing.T) {
	t.Parallel()
	const tooWide, together = "concurrent evictions, which would halt the chain", "if all allowed evictions took place concurrently"
	unavailable := func(n string) []pdb.Budget {
		return []pdb.Budget{pdb.NewBudget(policyv1.PodDisruptionBudgetSpec{MaxUnavailable: new(intstr.Parse(n))}, labels.Everything(), 4)}
	}
	available := func(n string, pods int) []pdb.Budget {
		return []pdb.Budget{pdb.NewBudget(policyv1.PodDisruptionBudgetSpec{MinAvailable: new(intstr.Parse(n))}, labels.Everything(), pods)}
	}
	unequal := func() facts { return running(4).add(4, chain.Bonded).in(4, 200).ready() }
	for name, c := range map[string]struct {
		facts      facts
		open       []pdb.Budget // one of maxUnavailable 1 for all when nil
		transition bool
		inFlight   bool
		want       string
	}{
		"one of four": {facts: running(4).ready()},
		"one of three, which can never be spared":       {facts: running(3).ready()},
		"no second of three":                            {facts: running(3).ready().restarted(1, 4), want: "validator-1 has not signed 5 blocks since its pod started"},
		"no two of three under one budget":              {facts: running(3).ready(), open: unavailable("2"), want: tooWide},
		"no two of three under two budgets":             {facts: running(3).ready(), open: budgetsFor("0", "1"), want: "the chain would halt without validator-0"},
		"nobody while another one is silent":            {facts: running(7).ready().silent(2), want: "validator-2 has not signed 5 blocks since its pod started"},
		"nobody while another one goes":                 {facts: running(7).ready().ending(6), want: "validator-6 has not signed 5 blocks since its pod started"},
		"nobody until the last one has signed enough":   {facts: running(7).ready().restarted(1, 4), want: "validator-1 has not signed 5 blocks since its pod started"},
		"the next one when the last one signs again":    {facts: running(7).ready().restarted(1, 5)},
		"one that isn't in the set can go without harm": {facts: running(4).add(4, chain.Unstaked).ready().ending(4)},
		"one budget for weak ones and a strong one":     {facts: unequal()},
		"the strong one has a budget of its own":        {facts: unequal(), open: budgetsFor("4")},
		"the strong one beside a weak one":              {facts: unequal(), open: budgetsFor("4", "0"), want: "the chain would halt without validator-4"},
		"a weak one has a budget of its own":            {facts: unequal(), open: budgetsFor("0")},
		"a budget without validators of the set":        {facts: running(3).add(3, chain.Unstaked).ready(), open: budgetsFor("3")},
		"two budgets of four":                           {facts: running(4).ready(), open: budgetsFor("0", "1"), want: together},
		"two budgets of seven":                          {facts: running(7).ready(), open: budgetsFor("0", "1")},
		"three budgets of seven":                        {facts: running(7).ready(), open: budgetsFor("0", "1", "2"), want: together},
		"two of seven under one budget":                 {facts: running(7).ready(), open: unavailable("2")},
		"a percentage that rounds up to two of four":    {facts: running(4).ready(), open: unavailable("33%"), want: tooWide},
		"three of four must stay":                       {facts: running(4).ready(), open: available("3", 4)},
		"three must stay, and other pods count":         {facts: running(4).ready(), open: available("3", 6), want: tooWide},
		"nobody on a halted chain":                      {facts: running(7).ready().haltedChain(), want: "the chain is halted"},
		"nobody with a transaction in flight":           {facts: running(7).ready(), inFlight: true, want: "validator-3 has a transaction in flight"},
		"nobody during a transition":                    {facts: running(7).ready(), transition: true, want: "validator-3 has a pending rotate"},
		"nobody while a pod signs, but is not ready":    {facts: running(7).ready().unready(2), want: "the pod of validator-2 is not ready"},
		"nobody until a surplus pod has gone":           {facts: running(4).add(4, chain.Unstaked).ready().surplus(4), want: "a scale-down has yet to remove"},
		"none of three while the fourth is jailed":      {facts: running(3).add(3, chain.Jailed).withStake(3, 100).ready(), want: "while validator-3 is jailed"},
		"one of three if the fourth is tombstoned":      {facts: running(3).add(3, chain.Tombstoned).withStake(3, 100).ready()},
		"one of two, whom no unjail would spare":        {facts: running(2).add(2, chain.Jailed).withStake(2, 100).ready()},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := network()
			n.Spec.Safety.SignedBlocks = 5
			if c.transition {
				n.Status.Roster = []v1alpha1.RosterEntry{{Ordinal: 3, Transition: &v1alpha1.Transition{Kind: v1alpha1.TransitionRotate}}}
			}
			if c.inFlight {
				n.Status.Roster = []v1alpha1.RosterEntry{{Ordinal: 3, InFlight: &v1alpha1.InFlightTx{Kind: v1alpha1.TxUnstake}}}
			}
			if c.open == nil {
				c.open = unavailable("1")
			}
			why := plan.DrainBlocker(n, c.facts.Census, c.facts.NodeStates, c.open...).Message
			require.Equal(t, c.want == "", why == "", why)
			require.Contains(t, why, c.want)
		})
	}
}

func TestNoDrainWhileASharedSignerLacksANode(t *testing.T) {
	t.Parallel()
	const fewer = "standby is not ready and synced, so its signer has fewer nodes"
	for name, c := range map[string]struct {
		height int64
		lost   bool // its pod, since the census
		want   string
	}{
		"both nodes serve":   {height: 100},
		"one node is behind": {height: 50, want: fewer},
		"one pod is lost":    {height: 100, lost: true, want: fewer},
	} {
		n, f := network(), running(4).ready()
		n.Spec.Workload.Nodes = []v1alpha1.NodeSpec{{Name: "standby", SignsFor: "validator-0"}}
		f.NodeStates.Layout = roster.LayoutOf(n)
		v := f.Get(0)
		v.SharesSigner, v.Node = true, &chain.Node{Address: address(0), Height: f.Height, Peers: 3}
		standby := *v
		standby.Ordinal, standby.Node = f.NodeStates.Layout.AuxiliaryNodes()[0], &chain.Node{Address: address(0), Height: c.height, Peers: 3}
		f.AuxiliaryNodes = []census.Validator{standby}
		if !c.lost {
			f.NodeStates.ByOrdinal[standby.Ordinal] = workload.NodeState{Pod: standby.Pod}
		}
		why := plan.DrainBlocker(n, f.Census, f.NodeStates, budgetsFor("1")...).Message
		require.Equal(t, c.want == "", why == "", "%s: %s", name, why)
		require.Contains(t, why, c.want, name)
	}
}

// behindSentries has four validators, and the followers a and b. Each validator has the followers of its entry as peers.
func behindSentries(peers ...string) (*v1alpha1.ValidatorNetwork, facts) {
	n, f := network(), running(4).ready()
	n.Spec.Workload.Followers = []v1alpha1.FollowerSpec{{Name: "a", StatefulSet: "a"}, {Name: "b", StatefulSet: "b"}}
	f.NodeStates.Layout, f.Mesh = roster.LayoutOf(n), mesh.Mesh{}
	for _, ordinal := range f.NodeStates.Layout.Followers() {
		name := f.NodeStates.Layout.Name(ordinal)
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"validator": name}}}
		f.AuxiliaryNodes = append(f.AuxiliaryNodes, census.Validator{Ordinal: ordinal, Pod: pod})
		f.NodeStates.ByOrdinal[ordinal] = workload.NodeState{Pod: pod}
		f.Mesh[ordinal] = mesh.Node{PeerConnections: chain.PeerConnections{ID: name}}
	}
	for ordinal, followers := range peers {
		connections := chain.PeerConnections{ID: address(ordinal)}
		for _, name := range followers {
			connections.Peers = append(connections.Peers, chain.Peer{ID: string(name)})
			followerOrdinal, _ := f.NodeStates.Layout.Ordinal(string(name))
			follower := f.Mesh[followerOrdinal]
			follower.Peers = append(follower.Peers, chain.Peer{ID: connections.ID})
			f.Mesh[followerOrdinal] = follower
		}
		f.Mesh[ordinal] = mesh.Node{PeerConnections: connections}
	}
	return n, f
}

func TestASentryCanFollowItsDrainedValidator(t *testing.T) {
	t.Parallel()
	n, f := behindSentries("ab", "ab", "ab", "ab")
	f.ending(0)
	require.Empty(t, plan.DrainBlocker(n, f.Census, f.NodeStates, budgetsFor("a")...).Message)
	require.Contains(t, plan.DrainBlocker(n, f.Census, f.NodeStates, budgetsFor("a", "1")...).Message, "validator-0 has not signed")

	n, f = behindSentries("ab", "a", "ab", "ab")
	require.Empty(t, plan.DrainBlocker(n, f.Census, f.NodeStates, budgetsFor("a")...).Message)
	f.ending(0)
	require.Contains(t, plan.DrainBlocker(n, f.Census, f.NodeStates, budgetsFor("a")...).Message, "no quorum would be connected")
}

func TestTheOnlySentryIsDrainedAfterAWait(t *testing.T) {
	t.Parallel()
	n, f := behindSentries("a", "a", "a", "a")
	budget := budgetsFor("a")[0]
	budget.ClosedFor = 9 * time.Minute
	require.Contains(t, plan.DrainBlocker(n, f.Census, f.NodeStates, budget).Message, "no quorum would be connected")
	budget.ClosedFor = 10 * time.Minute
	require.Empty(t, plan.DrainBlocker(n, f.Census, f.NodeStates, budget).Message)
	require.NotEmpty(t, plan.DrainBlocker(n, f.ending(0).Census, f.NodeStates, budget).Message)
}

func TestOnlyFollowersThatConnectValidatorsAreNeeded(t *testing.T) {
	t.Parallel()
	_, f := behindSentries("a", "a", "a", "a")
	require.Equal(t, f.NodeStates.Layout.Followers()[:1], plan.ConnectingFollowers(f.Census))

	for ordinal := range 4 {
		node := f.Mesh[ordinal]
		node.Peers = append(node.Peers, chain.Peer{ID: address((ordinal + 1) % 4)}, chain.Peer{ID: address((ordinal + 3) % 4)})
		f.Mesh[ordinal] = node
	}
	require.Empty(t, plan.ConnectingFollowers(f.Census), "the validators reach each other")
}
