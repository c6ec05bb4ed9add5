package restart

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/mesh"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

func TestWhenACutOffNodeIsRestarted(t *testing.T) {
	t.Parallel()
	newPeer := func(f *steptest.Fake) { f.Validators[1].Pod.CreationTimestamp = metav1.Now() }
	for name, c := range map[string]struct {
		change func(*steptest.Fake)
		halted bool
		after  time.Duration
		note   string // empty for a restart
	}{
		"it has had its time to dial":        {after: dialTime},
		"it may still dial":                  {after: dialTime - time.Millisecond, note: "yet"},
		"one address may be outdated":        {change: newPeer, after: dialTime},
		"on a halted chain, none may be":     {change: newPeer, halted: true, after: dialTime, note: "once DNS caches have expired"},
		"its restart has stalled":            {change: func(f *steptest.Fake) { f.RecordRestart(0).Stalled = "fix it" }, after: dialTime, note: "is unfinished"},
		"its data is being replaced":         {change: func(f *steptest.Fake) { f.RecordRestart(0).Kind = v1alpha1.TransitionResync }, after: dialTime, note: "is unfinished"},
		"its pod would get another revision": {change: func(f *steptest.Fake) { f.Validators[0].PodRevision = "lost" }, after: dialTime, note: "another revision"},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.Validators[0].HasNoPeers, f.Validators[0].Signs = true, steptest.NeverSigns
			if c.change != nil {
				c.change(f)
			}
			g := runnerOn(t, f)
			var then gate.PodActions
			g.Reconnect(t.Context(), g.LastCensus.NodeStates, roster.Ordinals{0}, c.halted, &then)
			time.Sleep(c.after)
			note := g.Reconnect(t.Context(), g.LastCensus.NodeStates, roster.Ordinals{0}, c.halted, &then)
			require.Empty(t, f.DeletedPods, "a poll deletes no pod")
			if then.Restart != nil {
				require.NoError(t, then.Restart(t.Context()))
			}
			require.Contains(t, note, c.note)
			require.Equal(t, c.note == "", len(f.DeletedPods) == 1, note)
		})
	}
}

func TestARestartRepairsOnlyTheValidatorsThatSignedBefore(t *testing.T) {
	t.Parallel()
	for name, signed := range map[string]bool{"it signed": true, "it was silent": false} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			v := f.Validators[3]
			v.Signs = func(height int64) bool { return signed && height < steptest.StartHeight }
			f.AfterRecreate = func(v *steptest.Validator) { v.Signs, v.HasNoPeers = nil, false }
			g := runnerOn(t, f)
			require.False(t, g.hasDisconnectedOthers())
			f.Change(func() { v.HasNoPeers = true })
			time.Sleep(5 * time.Second)
			_, err := g.TakeCensus(t.Context())
			require.NoError(t, err)
			require.NoError(t, g.ReconnectOthers(t.Context()))
			require.Equal(t, signed, len(f.DeletedPods) == 1)
			require.Nil(t, g.PendingTransition(3), "its restart is proven")
		})
	}
}

func TestTheNextRedialWaitsForANodeThatMayStillStart(t *testing.T) {
	t.Parallel()
	f := steptest.New(2)
	f.Validators[1].Crash()
	u := &workload.NodeStates{ByOrdinal: map[int]workload.NodeState{0: f.Validators[0].NodeState, 1: f.Validators[1].NodeState, 2: {}}}
	dialing := (&redialState{}).isDialingFunc(u, mesh.Mesh{})
	require.Equal(t, []bool{true, false, true}, []bool{dialing(0), dialing(1), dialing(2)})
}

func TestANodeThatEveryPeerRejectsIsNotRestarted(t *testing.T) {
	t.Parallel()
	for name, rejecting := range map[string]int{"every peer": 4, "all but one": 3} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			m := mesh.Mesh{0: {PeerConnections: chain.PeerConnections{ID: "0"}}}
			for o := 1; o < len(f.Validators); o++ {
				links := chain.PeerConnections{ID: steptest.Address(o)}
				if o <= rejecting {
					links.Peers = []chain.Peer{{ID: "0", IP: "192.0.2.1"}}
				}
				m[o] = mesh.Node{PeerConnections: links}
			}
			g := runnerOn(t, f)
			_, group, note := g.chooseRedial(t.Context(), g.LastCensus.NodeStates, m, []roster.Ordinals{{0}}, func(int) bool { return true })
			require.Equal(t, rejecting == 4, group == nil, note)
		})
	}
}

func TestOnlyARecentVoteOfItsProcessProvesAConnection(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "one is silent", func(t *testing.T, f *steptest.Fake) {
		f.Validators[1].Signs = func(height int64) bool { return height < steptest.StartHeight-1 }
		g := runnerOn(t, f)
		require.Equal(t, []bool{true, false, false}, []bool{g.isSigning(0), g.isSigning(1), g.isSigning(9)})
		time.Sleep(gate.MaxCheckAge)
		require.True(t, g.isSigning(0))
		time.Sleep(time.Millisecond)
		require.False(t, g.isSigning(0))
	})
}

func TestAnUpgradeRevertsOnlyATemplateThatNoPodRuns(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*steptest.Validator)
		want   bool
	}{
		"no pod has it":         {func(*steptest.Validator) {}, true},
		"a pod runs it":         {func(v *steptest.Validator) { v.PodRevision = "edit" }, false},
		"a pod crashes with it": {func(v *steptest.Validator) { v.PodRevision = "edit"; v.Crash() }, true},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			f.RecordRestart(0).Kind, f.Validators[0].TemplateRevision = v1alpha1.TransitionUpgrade, "edit"
			c.change(f.Validators[1])
			g := runnerOn(t, f)
			require.Equal(t, c.want, g.wasEditedDuringUpgrade(g.LastCensus.NodeStates, 0))
		})
	}
}
