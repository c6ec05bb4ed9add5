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
	"members-by-name":   history(Setup{Watcher: true}, on(Replace, 2), on(ClearRetired, 0)),
	"stale-key":         history(Setup{Immutable: true, Unguarded: true}, on(Rotate, 2)),
	"respect-on-delete": history(Setup{OnDelete: true}, on(RollTemplate, 0)),
	"roll-idle-pods":    history(Setup{}, on(Remove, 2), on(RollTemplate, 0)),
	"rollback":          history(Setup{}, on(RollCrashing, 0)),
	"upgrade-evidence":  history(Setup{}, on(Upgrade, 0), on(PostponeUpgrade, 0).during(1, 5*time.Second)),
	"cancelled-upgrade": history(Setup{}, on(Upgrade, 0), on(CancelUpgrade, 0).during(1, 5*time.Second)),
	"idle-pod-upgrade":  history(Setup{}, on(Remove, 2), on(Upgrade, 0), on(DeletePod, 0)),
	"killed-trial":      history(Setup{Watcher: true}, on(RollUnpullable, 0).killedAfter(11)),
}

func TestScenarios(t *testing.T) {
	s := suite{t: t}
	for _, name := range slices.Sorted(maps.Keys(scenarios)) {
		s.check(name, scenarios[name])
	}
	s.finish()
}
