//go:build sim

package sim

import (
	"time"

	"github.com/rollcall-dev/rollcall/test/history"
)

// heavy is a network in which validator-3 has more than a third of the power.
var heavy = history.World{Stakes: history.Stakes{102, 84, 66, 138}}

var _ = addScenarios(map[string]history.History{
	"unreleased-key": scenario(history.Setup{Arriving: true}, on(history.HandoverIn, 4), action{Kind: history.TakeKey, Validator: 4, N: 1}),
	"scale-up-with-an-unreleased-key": scenario(history.Setup{Arriving: true, Unguarded: true}, on(history.HandoverIn, 4),
		action{Kind: history.TakeKey, Validator: 4, N: 1}, action{Kind: history.ScaleSet, N: 4}, scaleTo(5).after(5*time.Second),
		on(history.Backup, 0).after(20*time.Second)), // the pod runs before reconcile stops it again
	"halt-height-of-an-indispensable-validator": scenario(history.Setup{Resyncs: true, Watcher: true, Each: true, World: heavy},
		action{Kind: history.UpgradeAtHeight, N: 150}, nodeFault(history.LoseNode, 2, 25)),
	"second-upgrade-of-a-straggler": scenario(history.Setup{Each: true, Watcher: true},
		nodeFault(history.Cordon, 0, 420), on(history.Upgrade, 0), on(history.DeclareUpgradeAgain, 0).after(10*time.Second)),
	"migration-before-a-halt": scenario(history.Setup{}, action{Kind: history.RollMigrating, Interruption: history.KillBefore, AtEffect: "clear the transition of validator-0"},
		on(history.DeclareUpgrade, 0), on(history.Backup, 0).after(30*time.Second)),
	"recovery-of-an-interrupted-migration": scenario(history.Setup{}, action{Kind: history.RollMigrating, Interruption: history.KillBefore, AtEffect: "clear the transition of validator-0"},
		on(history.PanicSoon, 0).after(20*time.Second), on(history.RecoverImage, 0).after(10*time.Second)),
	"silent-template-before-an-arrival": scenario(history.Setup{Arriving: true, Each: true, Unguarded: true},
		on(history.HandoverIn, 4), on(history.RollSilent, 0), on(history.TakeKey, 4)),
	"halt-image-staged-in-a-restart": scenario(history.Setup{Resyncs: true, Watcher: true},
		on(history.RollTemplate, 0), action{Kind: history.StageHaltHeight, N: 150}.at("delete the pod of validator-0", 0)),
	"rollback-of-a-slow-stop": scenario(history.Setup{SlowStop: true}, on(history.RollSilent, 0)),
	"handover-of-a-slow-node": scenario(in(history.World{StartSeconds: 90, RestartSeconds: 105, Window: 200}), on(history.Handover, 1)),
	"stake-above-half":        scenario(in(history.World{Stakes: history.Stakes{104}}), scaleTo(2)),

	"unknown-jail-budget":    scenario(history.Setup{}, action{Kind: history.HideJailWindow, N: 25}, on(history.RollOne, 2)),
	"unknown-peers":          scenario(history.Setup{}, action{Kind: history.HidePeers, N: 25}, on(history.RollOne, 2)),
	"resync-consent":         scenario(resyncing, action{Kind: history.ResyncDamaged, Validator: 2, N: 3}),
	"resync-of-unknown-data": scenario(resyncing, action{Kind: history.LoseNode, Validator: 4, N: 25}, on(history.ResyncSlow, 4)),
	"resync-halt-height": scenario(history.Setup{Each: true, Watcher: true, Resyncs: true, World: history.World{BlockSeconds: 2}},
		action{Kind: history.DeclareHaltHeight, N: 550}, on(history.RollNoRollback, 0).after(90*time.Second)),
	"scaled-away-while-joining": scenario(history.Setup{}, scaleTo(6), action{Kind: history.ScaleSet, N: 4}.at("broadcast stake validator-5", 1500*time.Millisecond)),
	"migration-of-a-failed-roll": scenario(in(history.World{Stakes: history.Stakes{84, 104, 86, 120}}),
		on(history.Diverge, 1), on(history.RollMigrating, 0), on(history.Upgrade, 0)),
	"waiting-successor": scenario(history.Setup{FullSet: true, Arriving: true, World: history.World{Stakes: history.Stakes{82, 110, 96, 116, 88, 70}}},
		on(history.HandoverIn, 5), on(history.Replace, 1)),
	"rotation-after-a-lost-pod": scenario(history.Setup{Unguarded: true, World: history.World{Stakes: history.Stakes{68, 66, 84, 102}, Topology: history.Star}},
		on(history.Rotate, 0), on(history.Upgrade, 0)),
	"witness-with-the-new-binary": scenario(in(history.World{Stakes: history.Stakes{100, 100, 100, 100}, StartSeconds: 90}),
		on(history.PanicSoon, 0), on(history.Upgrade, 0).after(44*time.Second), on(history.RecoverImage, 0), on(history.Rotate, 0),
		on(history.EditTemplate, 0), on(history.RollOne, 0)),
	"resend-with-a-changed-secret": scenario(history.Setup{LostTx: true}, on(history.Rotate, 2), on(history.PrepareHandover, 2).at("broadcast rotate validator-2", time.Second)),
	"failed-template-of-a-spare":   scenario(history.Setup{Each: true}, on(history.RollSilent, 0), scaleTo(4), scaleTo(5)),
	"old-volume-in-a-scale-up":     scenario(history.Setup{World: history.World{UnbondingBlocks: 8}}, on(history.Backup, 0), scaleTo(4), on(history.Upgrade, 0), on(history.Restore, 0)),
	"edit-during-a-restore":        scenario(history.Setup{OnDelete: true}, on(history.RollCrashing, 0), on(history.RollUnpullable, 0).at("write spec.template of statefulsets/validator", 0)),
	"upgrade-out-of-reach": scenario(in(history.World{Stakes: history.Stakes{100, 100, 100, 100}}),
		on(history.StageUpgrade, 0), action{Kind: history.ScaleSet, N: 1}.after(400*time.Millisecond)),
	"stalled-advice": scenario(history.Setup{}, on(history.RollNoRollback, 0), on(history.Rotate, 2)),
})
