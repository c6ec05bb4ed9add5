//go:build sim

package sim

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/history"
)

var byJob = history.Setup{Each: true, Unguarded: true, Resyncs: true}

func in(w history.World) history.Setup { return history.Setup{World: w} }

// A refusal violates no invariant, so this test requires that a command succeeds in each kind of world.
func TestWorlds(t *testing.T) {
	roll := on(history.RollTemplate, 0)
	for name, h := range map[string]history.History{
		"halt height":           scenario(history.Setup{Resyncs: true}, action{Kind: history.UpgradeAtHeight, N: 150}),
		"declared halt height":  scenario(history.Setup{Resyncs: true, Watcher: true, Each: true}, action{Kind: history.DeclareHaltHeight, N: 150}, roll.during(0, 4*time.Minute)),
		"second upgrade":        scenario(history.Setup{}, on(history.Upgrade, 0), on(history.UpgradeAgain, 0), roll),
		"ordered pods":          scenario(history.Setup{Ordered: true}, roll),
		"unequal stake":         scenario(in(history.World{Stakes: history.Stakes{30, 25, 25, 20}}), roll),
		"slow start":            scenario(in(history.World{StartSeconds: 40, RestartSeconds: 60, Window: 600}), roll),
		"late transactions":     scenario(history.Setup{LateTx: true, LostTx: true}, on(history.Replace, 2)),
		"resync by a Job":       scenario(byJob, on(history.ResyncByJob, 2)),
		"arrival":               scenario(history.Setup{Arriving: true}, on(history.HandoverIn, 4), on(history.TakeKey, 4)),
		"arrival, each":         scenario(history.Setup{Arriving: true, Each: true}, on(history.HandoverIn, 4), on(history.TakeKey, 4)),
		"restore":               scenario(history.Setup{}, on(history.Backup, 0), scaleTo(6), on(history.Restore, 0)),
		"a place in a full set": scenario(history.Setup{FullSet: true}, scaleTo(4), scaleTo(5)),
		"after an unbonding":    scenario(in(history.World{UnbondingBlocks: 8}), scaleTo(4), scaleTo(5).after(20*time.Second)),
		"zones":                 scenario(history.Setup{Survive: true, World: history.World{Stakes: fourEqual, Zones: 4}}, scaleTo(7)),
		"leaf of a star":        scenario(in(history.World{Topology: history.Star}), on(history.RollOne, 2)),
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
