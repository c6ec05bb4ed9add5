//go:build sim

package sim

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/history"
)

var (
	fourEqual = history.Stakes{100, 100, 100, 100}
	// plain is a network whose pods start the daemon themselves, with peers by pod DNS name.
	plain = history.Setup{Unguarded: true, World: history.World{Stakes: fourEqual, Topology: history.PodNames, Window: 600}}
	// slowStart is a network whose nodes need several times the readyTimeout of a run to start.
	slowStart = history.World{Stakes: fourEqual, StartSeconds: 420, Window: 6000}
)

var _ = addScenarios(map[string]history.History{
	"restart-connectivity": scenario(in(history.World{Topology: history.Star}), on(history.RollOne, 0)),
	"connected-handover":   scenario(in(history.World{Topology: history.Line}), on(history.Handover, 2)),
	"reconnect":            scenario(plain, on(history.Upgrade, 0)),
	"slow-start":           scenario(in(history.World{Stakes: fourEqual, StartSeconds: 400, Window: 1000}), on(history.EditTemplate, 0), on(history.RollOne, 1)),
})

// succeeds plays a history in which every command must succeed, and returns its trace.
func succeeds(t *testing.T, h history.History) string {
	t.Helper()
	r := play(t, h, false)
	trace := strings.Join(r.Trace, "\n")
	require.Nil(t, r.Violation, trace)
	for _, c := range r.Commands {
		require.NoError(t, c.Err, trace)
	}
	require.True(t, r.Ready, trace)
	return trace
}

func TestRestartsWithPeersByPodName(t *testing.T) {
	roll := on(history.RollTemplate, 0)
	succeeds(t, scenario(plain, roll, roll, on(history.RollOne, 1), on(history.RollOne, 2), on(history.RollOne, 3), on(history.RollOne, 0)))
	ordered := plain
	ordered.Ordered = true
	for _, setup := range []history.Setup{plain, ordered} {
		require.Contains(t, succeeds(t, scenario(setup, on(history.Upgrade, 0), roll)), "event Reconnecting")
		require.Contains(t, succeeds(t, scenario(setup, on(history.PanicSoon, 0), on(history.RecoverImage, 0).after(time.Minute), roll)), "event Reconnecting")
	}
}

func TestAMovedValidatorCountsAsConnected(t *testing.T) {
	succeeds(t, scenario(history.Setup{}, on(history.HandoverOut, 4), on(history.RollOne, 0).after(time.Minute)))
}

func TestTheOnlyConnectionBetweenValidatorsIsNotRestarted(t *testing.T) {
	for _, name := range []string{"restart-connectivity", "connected-handover"} {
		r := play(t, scenarios[name], false)
		trace := strings.Join(r.Trace, "\n")
		require.Equal(t, fault.Refused, fault.CodeOf(r.Commands[0].Err), trace)
		require.ErrorContains(t, r.Commands[0].Err, "p2p.persistent_peers", trace)
		require.True(t, r.Ready, trace)
	}
}

func TestASlowStartIsNotRolledBack(t *testing.T) {
	stated := slowStart
	stated.StartSeconds, stated.RestartSeconds, stated.Window = 1800, 1800, 20000
	for _, world := range []history.World{slowStart, stated} {
		require.NotContains(t, succeeds(t, scenario(in(world), on(history.EditTemplate, 0), on(history.RollOne, 1))), "rolled back")
	}
}

// The run is cut off right before it deletes a pod, and another validator is lost meanwhile.
func TestNoOperationDeletesAPodOnAnOutdatedDecision(t *testing.T) {
	for _, kind := range []history.Kind{history.Handover, history.Resync, history.Rotate, history.RollOne} {
		for effect := 4; effect <= 12; effect++ {
			r := play(t, scenario(history.Setup{Resyncs: true}, on(kind, 2),
				action{Kind: history.LoseRun, N: 20}.during(effect, 0), action{Kind: history.LoseNode, Validator: 4, N: 50}.during(effect, 0)), false)
			require.Nil(t, r.Violation, "%s, after effect %d\n%s", kind, effect, strings.Join(r.Trace, "\n"))
		}
	}
}

func TestAnUpgradeDoesNotTakeAMissingKeyForAMigration(t *testing.T) {
	r := play(t, scenario(history.Setup{}, on(history.DeclareUpgrade, 0), on(history.PrepareHandover, 1), on(history.PrepareHandover, 2)), false)
	require.Nil(t, r.Violation)
	require.Contains(t, strings.Join(r.Trace, "\n"), "validator-1 has started without its private key")
}

func TestAnUpgradeEndsDespiteADivergedNode(t *testing.T) {
	for _, delay := range []time.Duration{0, 4 * time.Second} { // the node exits, or keeps running
		r := play(t, scenario(history.Setup{Resyncs: true}, on(history.Upgrade, 0), on(history.Diverge, 4).at("delete the pod of validator-4", delay)), false)
		require.Nil(t, r.Violation)
		require.ErrorContains(t, r.Commands[0].Err, "if its app hash differs, replace its data: kubectl rollcall resync validator-4")
	}
}
