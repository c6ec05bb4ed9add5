package plan_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// born gives each validator a pod that was made so many minutes after midnight; a negative
// one lacks the current pod template.
func (f facts) born(minutes ...int) facts {
	for o, m := range minutes {
		p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{CreationTimestamp: metav1.NewTime(time.Date(2026, 1, 1, 0, max(m, -m), 0, 0, time.UTC))}}
		f.NodeStates.ByOrdinal[o] = workload.NodeState{ExpectsPod: true, Pod: p, IsOutdated: m < 0}
	}
	return f
}

// serving makes the validators' pods ready.
func (f facts) serving() facts {
	for _, v := range f.Validators {
		v.Pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	}
	return f
}

// deleted deletes a validator's pod; the last commits still have its signatures.
func (f facts) deleted(o int) facts {
	f.Get(o).Pod.DeletionTimestamp = new(metav1.Now())
	return f
}

func TestWhoIsRestarted(t *testing.T) {
	t.Parallel()
	done := &plan.RollingRestart{Ordinals: roster.Ordinals{0, 1, 2, 3}, NewestPodCreatedAt: time.Date(2026, 1, 1, 0, 5, 0, 0, time.UTC)}
	for name, c := range map[string]struct {
		facts  facts
		named  roster.Ordinals
		before *plan.RollingRestart
		left   roster.Ordinals
		fresh  bool
	}{
		"all":                             {facts: running(4).born(1, 2, 3, 4), left: roster.Ordinals{0, 1, 2, 3}},
		"those without the new template":  {facts: running(4).born(1, -2, 3, -4), left: roster.Ordinals{1, 3}, fresh: true},
		"an idle pod, too":                {facts: running(4).add(4, chain.Unstaked).born(1, 2, 3, -4, -5), left: roster.Ordinals{3, 4}, fresh: true},
		"one that is named":               {facts: running(4).born(1, 2, 3, 4), named: roster.Ordinals{2}, left: roster.Ordinals{2}},
		"those that a killed run left":    {facts: running(4).born(1, 2, 6, 7), before: done, left: roster.Ordinals{0, 1}},
		"all again when nothing was left": {facts: running(4).born(6, 7, 8, 9), before: done, left: roster.Ordinals{0, 1, 2, 3}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := plan.NewRollingRestart(network(), c.facts.Census, roster.Ordinals{0, 1, 2, 3}, c.named, c.before)
			require.Equal(t, c.left, r.RemainingNodes(c.facts.Census))
			require.Equal(t, c.fresh, r.DeploysTemplate)
		})
	}
}

func TestWhatAKilledRollLeft(t *testing.T) {
	t.Parallel()
	plain := plan.RollingRestart{Ordinals: roster.Ordinals{0, 1, 2}, NewestPodCreatedAt: time.Date(2026, 1, 1, 0, 5, 0, 0, time.UTC)}
	fresh := plan.RollingRestart{Ordinals: roster.Ordinals{0, 1, 2}, DeploysTemplate: true}
	for name, c := range map[string]struct {
		before plan.RollingRestart
		facts  facts
		left   roster.Ordinals
	}{
		"of a restart":                         {plain, running(4).born(1, 6, 3, 4), roster.Ordinals{0, 2}},
		"of a restart, and nobody else":        {plain, running(4).born(6, 7, 8, 4), nil},
		"of a template":                        {fresh, running(4).born(-1, 6, -3, -4), roster.Ordinals{0, 2}},
		"of a template, and nobody else":       {fresh, running(4).born(6, 7, 8, -4), nil},
		"a template that came meanwhile waits": {plain, running(4).born(6, -7, -8, -4), nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := c.before.Remainder(c.facts.Census)
			require.Equal(t, c.left, r.RemainingNodes(c.facts.Census))
			require.Equal(t, c.before.DeploysTemplate, r.DeploysTemplate)
		})
	}
}

func TestTheNextRestart(t *testing.T) {
	t.Parallel()
	all := roster.Ordinals{0, 1, 2, 3, 4, 5, 6}
	for name, c := range map[string]struct {
		facts   facts
		left    roster.Ordinals
		atOnce  operation.RestartLimit
		want    string // ordinals
		waits   string
		refused string
	}{
		"the first of equal ones":                {facts: running(4), left: all, want: "0"},
		"the weakest":                            {facts: running(4).add(4, chain.Bonded).in(4, 20), left: all, want: "4"},
		"a silent one goes first":                {facts: running(5).silent(1), left: all, want: "1"},
		"nobody while another one is silent":     {facts: running(5).silent(1), left: roster.Ordinals{0}, waits: "validator-1 to sign"},
		"those outside of the set, all together": {facts: running(4).add(4, chain.Unstaked).add(5, chain.Unstaked), left: all, want: "4 5"},
		"several, if the others can spare them":  {facts: running(10), left: all, atOnce: 9, want: "0 1"},
		"one, if they can't":                     {facts: running(7), left: all, atOnce: 9, want: "0"},
		"none of three":                          {facts: running(3), left: all, refused: "restarting validator-0 (power 100) would halt the chain: without it 200 of 300 power signs, and more than 200 is needed"},
		"none while another pod is ending":       {facts: running(5).deleted(4), left: all[:4], waits: "validator-4 to sign from a ready pod"},
		"nobody is left":                         {facts: running(4)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			batch, waits, err := plan.NextRestart(network(), c.facts.serving().Census, c.left, c.atOnce)
			var got []string
			for _, v := range batch {
				got = append(got, fmt.Sprint(v.Ordinal))
			}
			require.Equal(t, c.want, strings.Join(got, " "))
			require.True(t, strings.HasPrefix(waits, c.waits) && (c.waits != "" || waits == ""), waits)
			if c.refused != "" {
				require.True(t, fault.HasCode(err, fault.Refused))
				require.ErrorContains(t, err, c.refused)
				return
			}
			require.NoError(t, err)
		})
	}
}

func TestThePlanOfARollBeginsWithOneAlone(t *testing.T) {
	t.Parallel()
	c := running(7).born(1, 2, 3, 4, 5, 6, 7).serving().Census
	p, err := plan.MakeRoll(network(budget(0)), c, plan.NewRollingRestart(network(), c, roster.Ordinals{0, 1, 2, 3, 4, 5, 6}, nil, nil), plan.Batcher{AtOnce: 2})
	require.NoError(t, err)
	var batches []string
	for _, b := range p.Batches {
		batches = append(batches, fmt.Sprint(b.Ordinals))
	}
	require.Equal(t, []string{"[0]", "[1 2]", "[3 4]", "[5 6]"}, batches)
}

func TestOnAHaltedChainOnlyPodsThatAreNotReadyAreRestarted(t *testing.T) {
	t.Parallel()
	f, all := running(4).born(-1, -2, -3, -4).serving(), roster.Ordinals{0, 1, 2, 3}
	f.Progress = census.ChainHalted
	_, err := plan.MakeRoll(network(), f.Census, plan.NewRollingRestart(network(), f.Census, all, nil, nil), plan.Batcher{AtOnce: 1})
	require.True(t, fault.HasCode(err, fault.Refused), "%v", err)

	f.Get(1).Pod.Status.Conditions, f.Get(3).Pod.Status.Conditions = nil, nil
	p, err := plan.MakeRoll(network(), f.Census, plan.NewRollingRestart(network(), f.Census, all, nil, nil), plan.Batcher{AtOnce: 1})
	require.NoError(t, err)
	require.Len(t, p.Batches, 1)
	require.Equal(t, []int{1, 3}, p.Batches[0].Ordinals)
}

func TestWhichPodsATemplateMustReach(t *testing.T) {
	t.Parallel()
	f := running(2).add(2, chain.Jailed).add(3, chain.Unstaked).add(4, chain.Bonded).born(1, 1, 1, 1)
	require.Equal(t, roster.Ordinals{0, 1, 2, 3}, plan.NodesToUpdate(network(), f.Census, first(t, 2)), "every pod of a shared StatefulSet")
	f.NodeStates.SharedStatefulSet = nil
	require.Equal(t, roster.Ordinals{0, 1, 2}, plan.NodesToUpdate(network(), f.Census, first(t, 2)), "otherwise those with a stake")
}

func TestARollShowsThePowerThatSignsDuringEachBatch(t *testing.T) {
	t.Parallel()
	f := running(4).spares(2).serving()
	p, err := plan.MakeRoll(network(), f.Census, plan.RollingRestart{Ordinals: roster.Ordinals{0, 4, 5}}, plan.Batcher{AtOnce: 1})
	require.NoError(t, err)
	require.Len(t, p.Batches, 2)
	require.Equal(t, []int{4, 5}, p.Batches[0].Ordinals)
	require.EqualValues(t, 4*power, p.Batches[0].During.Live)
	require.EqualValues(t, 3*power, p.Batches[1].During.Live)
}

func TestValidatorsThatDoNotSignRestartOneAtATime(t *testing.T) {
	t.Parallel()
	batch, _, err := plan.NextRestart(network(), running(7).silent(1).silent(2).Census, first(t, 7), 3)
	require.NoError(t, err)
	require.Len(t, batch, 1)
}

func TestAMemberWithoutPeersHoldsBackARestart(t *testing.T) {
	t.Parallel()
	f := running(7).serving()
	f.Get(1).Node = &chain.Node{}
	require.ErrorContains(t, plan.CheckRestart(network(), f.Census, 0), "waited for validator-1")
}

// The last commits of a chain that pauses still show the votes of a node that has lost its peers.
func TestNoRestartWhileAnotherMemberHasNoPeers(t *testing.T) {
	t.Parallel()
	for peers, want := range map[int]string{0: "validator-4 to sign from a ready pod: stopping another validator could halt the chain", 1: ""} {
		c := running(5).serving().Census
		c.Get(4).Node = &chain.Node{Peers: peers, Height: c.Height}
		_, waits, err := plan.NextRestart(network(), c, roster.Ordinals{0}, 1)
		require.NoError(t, err)
		require.Equal(t, want, waits)
	}
}
