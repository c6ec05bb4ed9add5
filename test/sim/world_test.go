//go:build sim

package sim

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/history"
)

func in(w history.World) history.Setup { return history.Setup{World: w} }

// A refusal violates no invariant, so this test requires that a command succeeds in each kind of world.
func TestWorlds(t *testing.T) {
	roll := on(history.RollTemplate, 0)
	for name, h := range map[string]history.History{
		"halt height":          scenario(history.Setup{Resyncs: true}, action{Kind: history.UpgradeAtHeight, N: 150}),
		"declared halt height": scenario(history.Setup{Resyncs: true, Watcher: true, Each: true}, action{Kind: history.DeclareHaltHeight, N: 150}, roll.during(0, 4*time.Minute)),
		"second upgrade":       scenario(history.Setup{}, on(history.Upgrade, 0), on(history.UpgradeAgain, 0), roll),
		"ordered pods":         scenario(history.Setup{Ordered: true}, roll),
		"unequal stake":        scenario(in(history.World{Stakes: history.Stakes{30, 25, 25, 20}}), roll),
		"slow start":           scenario(in(history.World{StartSeconds: 40, RestartSeconds: 60, Window: 600}), roll),
		"late transactions":    scenario(history.Setup{LateTx: true, LostTx: true}, on(history.Replace, 2)),
		"leaf of a star":       scenario(in(history.World{Topology: history.Star}), on(history.RollOne, 2)),
	} {
		t.Run(name, func(t *testing.T) {
			r := play(t, h, false)
			trace := strings.Join(r.Trace, "\n")
			require.Nil(t, r.Violation, trace)
			for _, c := range r.Commands {
				require.NoError(t, c.Err, trace)
			}
			require.True(t, r.Ready, trace)
		})
	}
}
