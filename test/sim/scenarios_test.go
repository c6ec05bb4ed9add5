//go:build sim

package sim

import (
	"maps"
	"slices"
	"testing"
	"time"
)

func history(s Setup, actions ...Action) History { return History{Setup: s, Actions: actions} }

func on(kind Kind, validator int) Action { return Action{Kind: kind, Validator: validator} }

func (a Action) killedAfter(effect int) Action {
	a.Interruption, a.At = KillAfter, effect
	return a
}

func (a Action) during(effect int, delay time.Duration) Action {
	a.During, a.Delay = effect, delay
	return a
}

// scenarios are histories that have shown a fault. One with the name of a guard needs that guard.
var scenarios = map[string]History{
	"cancelled-upgrade":            history(Setup{}, on(Upgrade, 0), on(CancelUpgrade, 0).during(1, 5*time.Second)),
	"failed-revisions":             history(Setup{DriftRoll: true}, on(RollCrashing, 0), Action{Kind: Scale, N: 5, Delay: 2 * time.Minute}),
	"finish-transitions":           history(Setup{Watcher: true}, on(RollUnpullable, 0).killedAfter(13)),
	"handover-silence":             history(Setup{Unguarded: true}, on(Handover, 2)),
	"jail-deadline":                history(Setup{}, on(RollSilent, 0)),
	"keep-revision":                history(Setup{}, on(Roll, 0).killedAfter(9), on(EditTemplate, 0)),
	"rotation-without-its-key":     history(Setup{}, on(Rotate, 2).killedAfter(7), on(Handover, 2)),
	"restart-after-a-pause":        history(Setup{}, on(DeletePod, 4), on(DeletePod, 2), on(RollTemplate, 0)),
	"bystander-of-a-trial":         history(Setup{}, on(RollUnpullable, 0), on(DeletePod, 1).during(8, 50*time.Millisecond)),
	"trial-on-a-new-pod":           history(Setup{}, on(DeletePod, 3), on(RollSilent, 0).during(0, 2*time.Second)),
	"roll-during-a-drain":          history(Setup{}, on(Drain, 3), on(RollUnpullable, 0).during(0, 1400*time.Millisecond)),
	"rollback-after-an-upgrade":    history(Setup{}, Action{Kind: RollUnpullable, Interruption: Terminated, At: 13}, on(Upgrade, 0).during(4, 0)),
	"scale-down-in-an-upgrade":     history(Setup{}, on(Upgrade, 0).killedAfter(16), Action{Kind: Scale, N: 4}),
	"second-broken-template":       history(Setup{}, on(RollCrashing, 0), on(RollCrashing, 0)),
	"members-by-name":              history(Setup{Each: true}, Action{Kind: Scale, N: 6}, Action{Kind: Scale, N: 5}, on(MoveName, 0).during(8, 0)),
	"cleared-retired":              history(Setup{Watcher: true}, on(Replace, 2), on(ClearRetired, 0)),
	"node-container":               history(Setup{Sidecar: true}, on(Upgrade, 0)),
	"only-handover-changes-signer": history(Setup{}, on(PrepareHandover, 2), Action{Kind: Scale, N: 5}, on(RollOne, 2)),
	"order-matches-chain":          history(Setup{Each: true}, on(ReorderAndForget, 0)),
	"pin-revision":                 history(Setup{}, on(Remove, 2), on(Upgrade, 0), on(DeletePod, 0)),
	"reconcile-upgrades":           history(Setup{Watcher: true}, on(DeclareUpgrade, 0)),
	"replacement-first":            history(Setup{OnDelete: true}, Action{Kind: Scale, N: 6}, on(BreakImage, 0), on(Replace, 2).killedAfter(9)),
	"respect-on-delete":            history(Setup{OnDelete: true}, on(ResetManagers, 0), on(Upgrade, 0)),
	"restart-jail-risk":            history(Setup{}, Action{Kind: Isolate, Validator: 2, N: 60}, on(RollOne, 2).during(0, 70*time.Second)),
	"restart-key":                  history(Setup{}, on(PrepareHandover, 2), on(RollOne, 2)),
	"restart-proof":                history(Setup{}, on(RollSilent, 0)),
	"restart-quorum":               history(Setup{}, on(DeletePod, 4), on(RollOne, 2)),
	"restore-template":             history(Setup{Each: true}, on(RollSilent, 0)),
	"roll-idle-pods":               history(Setup{}, on(Remove, 2), on(RollTemplate, 0)),
	"rollback":                     history(Setup{}, on(RollCrashing, 0)),
	"stale-key":                    history(Setup{Immutable: true, Unguarded: true}, on(Rotate, 2)),
	"upgrade-evidence":             history(Setup{}, on(Upgrade, 0), on(PostponeUpgrade, 0).during(1, 5*time.Second)),
	"upgrade-failed-template":      history(Setup{}, on(RollCrashing, 0), on(Upgrade, 0)),
	"upgrade-reverted":             history(Setup{}, on(Upgrade, 0), on(Reapply, 0).during(12, 3*time.Second)),
	"upgrade-revisions":            history(Setup{}, on(Upgrade, 0), on(Reapply, 0), on(RollOne, 2)),
}

func TestScenarios(t *testing.T) {
	s := suite{t: t}
	for _, name := range slices.Sorted(maps.Keys(scenarios)) {
		s.check(name, scenarios[name])
	}
	s.finish()
}
