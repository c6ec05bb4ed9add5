package gate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/steps/internal/steptest"
)

// gateOn returns a gate that has taken a census.
func gateOn(t *testing.T, f *steptest.Fake, names ...string) *Gate {
	t.Helper()
	g := New(f.Session(t, names...), steptest.DefaultTimeouts)
	_, err := g.TakeCensusWithPeers(t.Context())
	require.NoError(t, err)
	return g
}

func TestWhatAProofLacks(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*steptest.Validator)
		blocks int // since the pod was first seen
		want   string
	}{
		"enough signatures":         {blocks: 4},
		"one signature too few":     {blocks: 3, want: "to sign 3 blocks in a row (2 so far)"},
		"no pod":                    {change: func(v *steptest.Validator) { v.Pod = nil }, want: "to get a new pod"},
		"the previous pod":          {change: func(v *steptest.Validator) { v.Pod.UID = "earlier" }, want: "to get a new pod"},
		"a crash":                   {change: (*steptest.Validator).Crash, want: "to be ready: pod validator-0, container node: CrashLoopBackOff"},
		"a member that catches up":  {change: func(v *steptest.Validator) { v.CatchingUp = true }, blocks: 4, want: "to be synced"},
		"a synced jailed validator": {change: func(v *steptest.Validator) { v.Status = chain.Jailed }},
	} {
		steptest.Run(t, name, func(t *testing.T, f *steptest.Fake) {
			if c.change != nil {
				c.change(f.Validators[0])
			}
			g := gateOn(t, f)
			p := NewVerifier(g.session, g.Timeouts)
			require.NoError(t, p.CheckPods(t.Context(), g.LastCensus.NodeStates, roster.Ordinals{0}))
			p.UnmetRequirement(g.LastCensus, 0, "earlier", 0)
			time.Sleep(time.Duration(c.blocks) * time.Second)
			later, err := g.TakeCensus(t.Context())
			require.NoError(t, err)
			got := p.UnmetRequirement(later, 0, "earlier", 0)
			require.Equal(t, c.want == "", got == "", got)
			require.Contains(t, got, c.want)
		})
	}
}

func TestTheSignaturesOfAMemberStandInForItsNodesResponse(t *testing.T) {
	t.Parallel()
	steptest.Run(t, "not queried", func(t *testing.T, f *steptest.Fake) {
		g := gateOn(t, f)
		g.LastCensus.Get(0).Node = nil
		require.Contains(t, NewVerifier(g.session, g.Timeouts).UnmetRequirement(g.LastCensus, 0, "earlier", 0), "to sign")
	})
}

func TestTheBlocksThatRemainUntilJailing(t *testing.T) {
	t.Parallel()
	for height, want := range map[int64]string{48: " (2 blocks remain until the chain jails it)", 49: " (1 block remains until the chain jails it)", 50: ""} {
		require.Equal(t, want, JailCountdownSuffix(&v1alpha1.Transition{JailHeight: 50}, height))
	}
}
