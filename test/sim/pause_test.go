//go:build sim

package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/history"
)

var three = history.World{Stakes: history.Stakes{100, 100, 100}}

var _ = addScenarios(map[string]history.History{
	"pause-rollback": scenario(history.Setup{Sole: true, World: history.World{Stakes: history.Stakes{300, 100, 100, 100, 100}}},
		action{Kind: history.RollSilent, AllowPause: true}),
	"silent-template-in-a-pause": scenario(in(three), action{Kind: history.RollSilent, AllowPause: true}),
	"stuck-round":                scenario(history.Setup{InternalWAL: true, World: three}, action{Kind: history.RollTemplate, AllowPause: true}),
})

func TestNodesThatAreStuckInARoundAreRestartedAgain(t *testing.T) {
	require.Contains(t, succeeds(t, scenarios["stuck-round"]), "event StuckRound")
	setup := history.Setup{InternalWAL: true}
	require.Contains(t, succeeds(t, scenario(setup, action{Kind: history.ScaleSet, N: 2}, on(history.Recover, 0).after(5*time.Second))), "event StuckRound")
	require.NotContains(t, succeeds(t, scenario(setup, on(history.RollTemplate, 0))), "event StuckRound", "the next block frees a node")
}

func TestRestartsWithPauses(t *testing.T) {
	for _, stakes := range []history.Stakes{{100}, {100, 100}, three.Stakes, {40, 25, 20, 15}} {
		setup := history.Setup{Resyncs: true, World: history.World{Stakes: stakes}}
		for a, code := range map[history.Action]fault.Code{
			{Kind: history.RollTemplate}:                              fault.Refused,
			{Kind: history.UpgradeAtHeight, N: 200}:                   fault.Refused,
			{Kind: history.RollTemplate, AllowPause: true}:            fault.OK,
			{Kind: history.UpgradeAtHeight, N: 200, AllowPause: true}: fault.OK,
			{Kind: history.RollCrashing, AllowPause: true}:            fault.TimedOut,
			{Kind: history.RollSilent, AllowPause: true}:              fault.TimedOut,
		} {
			t.Run(fmt.Sprint(setup.Powers(), a), func(t *testing.T) {
				r := play(t, history.History{Setup: setup, Actions: []history.Action{a}}, false)
				trace, err := strings.Join(r.Trace, "\n"), r.Commands[0].Err
				require.Nil(t, r.Violation, trace)
				require.Equal(t, code, fault.CodeOf(err), trace)
				require.True(t, r.Ready, trace)
				if code == fault.Refused {
					require.Contains(t, fault.Describe(err).Next, "--allow-pause")
					require.NotContains(t, trace, "is created")
				}
				if code == fault.TimedOut {
					require.ErrorContains(t, err, "was rolled back")
				}
			})
		}
	}
}

// The invariants check that reconcile ends the pause of a killed run, and that it starts no other.
func TestAKilledRunLeavesNoPause(t *testing.T) {
	for _, stakes := range []history.Stakes{{100}, three.Stakes} {
		for _, kind := range []history.Kind{history.RollTemplate, history.RollCrashing, history.RollSilent} {
			for effect := 8; effect <= 16; effect += 2 {
				h := scenario(history.Setup{DriftRoll: true, World: history.World{Stakes: stakes}},
					action{Kind: kind, AllowPause: true, Interruption: history.KillAfter, At: effect})
				r := play(t, h, false)
				report := fmt.Sprintf("%s\n%s", h, strings.Join(r.Trace, "\n"))
				require.Nil(t, r.Violation, report)
				require.True(t, r.Ready, report)
			}
		}
	}
}

func TestResyncWithAPause(t *testing.T) {
	for _, c := range []struct {
		stakes history.Stakes
		action
		code fault.Code
	}{
		{three.Stakes, action{Kind: history.Resync}, fault.Refused},
		{three.Stakes, action{Kind: history.Resync, AllowPause: true}, fault.OK},
		{history.Stakes{100, 100}, action{Kind: history.ResyncArchive, AllowPause: true}, fault.OK},
		{history.Stakes{40, 25, 20, 15}, action{Kind: history.ResyncDamaged, AllowPause: true}, fault.Refused},
		{history.Stakes{100}, action{Kind: history.ResyncArchive, AllowPause: true}, fault.Refused},
	} {
		for effect := 0; effect <= 16; effect += 2 {
			if effect > 0 {
				c.action = c.killedAfter(effect)
			}
			h := scenario(history.Setup{Resyncs: true, World: history.World{Stakes: c.stakes}}, c.action)
			r := play(t, h, false)
			report := fmt.Sprintf("%s\n%s", h, strings.Join(r.Trace, "\n"))
			require.Nil(t, r.Violation, report)
			require.True(t, r.Ready, report)
			require.True(t, effect > 0 || c.code == fault.CodeOf(r.Commands[0].Err), report)
		}
	}
}
