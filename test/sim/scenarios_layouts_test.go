//go:build sim

package sim

import (
	"time"

	"github.com/rollcall-dev/rollcall/test/history"
)

// Histories that depend on the topology, on slow nodes, or on a validator outside the consensus set.
var _ = addScenarios(map[string]history.History{
	"arriving-key": scenario(history.Setup{Arriving: true, Unguarded: true},
		on(history.HandoverIn, 4), action{Kind: history.TakeKey, Validator: 4, N: 1}, on(history.Upgrade, 0)),
	"removal-connectivity": scenario(history.Setup{Each: true, World: history.World{Topology: history.Star}}, on(history.Remove, 0)),
	"removal-of-a-relay":   scenario(history.Setup{Each: true, World: history.World{Topology: history.Line}}, on(history.Replace, 1)),
	"unreported-relay": { // with this seed, the query to the relay fails
		Seed: 51, Setup: history.Setup{Each: true, World: history.World{Topology: history.Line, FailedQueries: 10}},
		Actions: []history.Action{{Kind: history.HandoverOut, Validator: 1}},
	},
	"removal-without-peers": scenario(history.Setup{Each: true, World: history.World{Topology: history.Star}},
		action{Kind: history.HidePeers, N: 45}, on(history.Remove, 0)),
	"removal-of-a-stalled-validator": scenario(history.Setup{},
		on(history.CorruptData, 2), on(history.RollOne, 2), on(history.Replace, 2).after(time.Minute)),
	"replacement-behind-a-broken-pod": scenario(history.Setup{Ordered: true},
		on(history.CorruptData, 2), on(history.RollOne, 2), on(history.Replace, 2).after(time.Minute)),
	"halt-height-pace": scenario(history.Setup{Resyncs: true, SlowStop: true, World: history.World{Stakes: history.Stakes{100, 149, 100, 100}, StartSeconds: 20, RestartSeconds: 35, Window: 900}},
		action{Kind: history.UpgradeAtHeight, N: 250}),
	"joining-member": scenario(in(history.World{StartSeconds: 5, Stakes: history.Stakes{100, 100, 100, 100}}),
		scaleTo(5).killedAt("broadcast stake validator-4"), on(history.DeletePod, 4), on(history.RollOne, 1)),
	"prepared-secret-at-the-first-run": scenario(history.Setup{DriftReport: true}, on(history.PrepareHandover, 2), on(history.Roll, 0)),
	"upgrade-with-a-lagging-node": scenario(history.Setup{ExitsAtHalt: true},
		action{Kind: history.Isolate, Validator: 2, N: 70}, on(history.Upgrade, 0), on(history.BreakTemplate, 0).at("start the step roll", 0)),
	"recovery-of-a-slow-stop": scenario(history.Setup{ExitsAtHalt: true, SlowStop: true}, on(history.PanicSoon, 0), on(history.RecoverImage, 0)),
	"recovery-while-reconnecting": scenario(in(history.World{Topology: history.PodNames, StartSeconds: 20}),
		on(history.PanicSoon, 0), on(history.Replace, 3)),
	"stake-with-a-failed-template": scenario(history.Setup{}, scaleTo(6).killedAt("start the step wait-ready"), on(history.RollSilent, 0)),
	"scale-up-of-a-slow-node":      scenario(in(history.World{StartSeconds: 400, RestartSeconds: 415, BlockSeconds: 5}), scaleTo(6)),
	"yield-to-an-unset-halt-height": scenario(history.Setup{LateTx: true},
		action{Kind: history.StageHaltHeight, N: 32}, on(history.Remove, 3)),
})
