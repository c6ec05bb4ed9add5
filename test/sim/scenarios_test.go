//go:build sim

package sim

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/history"
)

// action adds the builders below to an Action.
type action history.Action

func scenario(s history.Setup, actions ...action) history.History {
	h := history.History{Setup: s}
	for _, a := range actions {
		h.Actions = append(h.Actions, history.Action(a))
	}
	return h
}

func on(kind history.Kind, validator int) action { return action{Kind: kind, Validator: validator} }

// interruptedAt, killedAt and at place a fault by the name of an effect, as a scenario must.
func (a action) interruptedAt(how history.Interruption, effect history.Effect) action {
	a.Interruption, a.AtEffect = how, effect
	return a
}

func (a action) killedAt(effect history.Effect) action {
	return a.interruptedAt(history.KillAfter, effect)
}

func (a action) at(effect history.Effect, delay time.Duration) action {
	a.DuringEffect, a.Delay = effect, delay
	return a
}

// interrupted, killedAfter and during count effects, for a test that tries each of them.
func (a action) interrupted(how history.Interruption, effect int) action {
	a.Interruption, a.At = how, effect
	return a
}

func (a action) killedAfter(effect int) action { return a.interrupted(history.KillAfter, effect) }

func (a action) during(effect int, delay time.Duration) action {
	a.During, a.Delay = effect, delay
	return a
}

// addScenarios adds the scenarios of one topic, which have a file of their own.
func addScenarios(more map[string]history.History) bool {
	for name, h := range more {
		if _, exists := scenarios[name]; exists {
			panic("two scenarios are named " + name)
		}
		scenarios[name] = h
	}
	return true
}

// scenarios are histories that have shown a fault. One with the name of a guard needs that guard.
// loadStored adds those in testdata.
var scenarios = map[string]history.History{
	"release-ended-run":                    scenario(history.Setup{}, on(history.RollOne, 2).killedAt("record the phase Succeeded")),
	"surplus-stake":                        scenario(history.Setup{}, on(history.Remove, 2).killedAt("write status.wanted in the step plan"), action{Kind: history.Scale, N: 5}),
	"keyless-trial":                        scenario(history.Setup{Each: true}, on(history.RollTemplate, 0), on(history.PrepareHandover, 0).at("write the managedFields of statefulsets/validator-0-node", 0), on(history.Handover, 0)),
	"staged-copy":                          scenario(history.Setup{Each: true}, action{Kind: history.Scale, N: 6}, on(history.StageUpgrade, 0).at("write the managedFields", 0)),
	"stray-revision":                       scenario(history.Setup{OnDelete: true}, on(history.Rotate, 2), on(history.BreakTemplate, 0).at("update the transition of validator-2", 0)),
	"stray-revision-in-a-handover":         scenario(history.Setup{OnDelete: true}, on(history.Handover, 2), on(history.BreakTemplate, 0).at("delete the pod of validator-2", 0)),
	"handover-in-upgrade":                  scenario(history.Setup{}, on(history.Handover, 2), on(history.DeclareUpgrade, 0).at("delete the pod of validator-2", 0)),
	"upgrade-keeps-running-pods":           scenario(history.Setup{}, on(history.Upgrade, 0).interruptedAt(history.Evicted, "write status.revision in the step roll"), on(history.Reapply, 0).at("write spec.template and spec.updateStrategy of statefulsets/validator", 1900*time.Millisecond)),
	"upgrade-retried-after-an-edit":        scenario(history.Setup{}, on(history.Upgrade, 0).interruptedAt(history.Retried, "delete the pod of validator-4"), on(history.EditTemplate, 0).at("delete the pod of validator-4", 5*time.Second)),
	"retry-keeps-template":                 scenario(history.Setup{}, on(history.RollTemplate, 0).interruptedAt(history.Retried, "write spec.updateStrategy of statefulsets/validator #2"), on(history.EditTemplate, 0).at("start the step acquire-lock #2", 0)),
	"stake-after-leaving":                  scenario(history.Setup{Each: true}, on(history.Remove, 2).killedAt("broadcast unstake validator-2"), on(history.Reinstate, 2)),
	"silent-bystander":                     scenario(history.Setup{}, on(history.RollSilent, 0), on(history.DeletePod, 1).at("delete the pod of validator-0", 0)),
	"planned-halt":                         scenario(history.Setup{}, action{Kind: history.LoseNode, Validator: 4, N: 70}, action{Kind: history.Scale, N: 4}, on(history.DeclareUpgrade, 0).at("clear the transaction of validator-4", 0)),
	"finish-after-halt":                    scenario(history.Setup{}, on(history.RollSilent, 0).killedAt("write the managedFields of statefulsets/validator #2"), action{Kind: history.ScaleSet, N: 3}.during(0, 18*time.Second)),
	"silent-template-and-a-missing-pod":    scenario(history.Setup{}, on(history.RollSilent, 0), action{Kind: history.ScaleSet, N: 4}.at("delete the pod of validator-0", 20*time.Second)),
	"recovering-deadline":                  scenario(history.Setup{}, action{Kind: history.Isolate, Validator: 3, N: 20}, on(history.RollUnpullable, 0).during(0, 19*time.Second)),
	"replacement-after-cleared-retired":    scenario(history.Setup{Each: true}, on(history.Replace, 1).killedAt("record the plan"), on(history.ClearRetired, 0)),
	"replacement-with-surplus-pods":        scenario(history.Setup{}, action{Kind: history.ScaleSet, N: 7}, on(history.Replace, 1)),
	"replacement-killed-with-surplus-pods": scenario(history.Setup{}, action{Kind: history.ScaleSet, N: 7}, on(history.Replace, 1).killedAt("record the plan")),
	"halt-after-a-scale-down":              scenario(history.Setup{}, action{Kind: history.Scale, N: 4}, action{Kind: history.Isolate, Validator: 0, N: 45}.at("write spec.replicas of statefulsets/validator", 0), action{Kind: history.Isolate, Validator: 1, N: 45}.at("write spec.replicas of statefulsets/validator", 0)),
	"keyless-restart":                      scenario(history.Setup{}, on(history.RollOne, 2), on(history.PrepareHandover, 2).at("delete the pod of validator-2", 0), on(history.Handover, 2)),
	"cancelled-upgrade":                    scenario(history.Setup{}, on(history.Upgrade, 0), on(history.CancelUpgrade, 0).at("write spec.upgrades", 5*time.Second)),
	"failed-revisions":                     scenario(history.Setup{DriftRoll: true}, on(history.RollCrashing, 0), action{Kind: history.Scale, N: 5, Delay: 2 * time.Minute}),
	"finish-transitions":                   scenario(history.Setup{Watcher: true}, on(history.RollUnpullable, 0).killedAt("update the transition of validator-0")),
	"handover-silence":                     scenario(history.Setup{Unguarded: true}, on(history.Handover, 2)),
	"jail-deadline":                        scenario(history.Setup{}, on(history.RollSilent, 0)),
	"keep-revision":                        scenario(history.Setup{}, on(history.Roll, 0).killedAt("clear the transition of validator-0"), on(history.EditTemplate, 0)),
	"rotation-without-its-key":             scenario(history.Setup{}, on(history.Rotate, 2).killedAt("record the transition of validator-2"), on(history.Handover, 2)),
	"restart-after-a-pause":                scenario(history.Setup{}, on(history.DeletePod, 4), on(history.DeletePod, 2), on(history.RollTemplate, 0)),
	"bystander-of-a-trial":                 scenario(history.Setup{}, on(history.RollUnpullable, 0), on(history.DeletePod, 1).at("write spec.updateStrategy of statefulsets/validator", 50*time.Millisecond)),
	"trial-on-a-new-pod":                   scenario(history.Setup{}, on(history.DeletePod, 3), on(history.RollSilent, 0).during(0, 2*time.Second)),
	"roll-during-a-drain":                  scenario(history.Setup{}, on(history.Drain, 3), on(history.RollUnpullable, 0).during(0, 1400*time.Millisecond)),
	"rollback-before-upgrade":              scenario(history.Setup{}, action{Kind: history.RollUnpullable, Interruption: history.Terminated, AtEffect: "update the transition of validator-0"}, on(history.Upgrade, 0).at("start the step plan", 0)),
	"scale-down-in-an-upgrade":             scenario(history.Setup{}, on(history.Upgrade, 0).killedAt("delete the pod of validator-3"), action{Kind: history.Scale, N: 4}),
	"second-broken-template":               scenario(history.Setup{}, on(history.RollCrashing, 0), on(history.RollCrashing, 0)),
	"members-by-name":                      scenario(history.Setup{Each: true}, action{Kind: history.Scale, N: 6}, action{Kind: history.Scale, N: 5}, on(history.MoveName, 0).at("record the plan", 0)),
	"cleared-retired":                      scenario(history.Setup{Watcher: true}, on(history.Replace, 2), on(history.ClearRetired, 0)),
	"node-container":                       scenario(history.Setup{Sidecar: true, Watcher: true}, on(history.DeclareUpgrade, 0)),
	"only-handover-changes-signer":         scenario(history.Setup{}, on(history.PrepareHandover, 2), action{Kind: history.Scale, N: 5}, on(history.RollOne, 2)),
	"order-matches-chain":                  scenario(history.Setup{Each: true}, on(history.ReorderAndForget, 0)),
	"pin-revision":                         scenario(history.Setup{}, on(history.RollMigrating, 0), on(history.DeletePod, 0).at("clear the transition of validator-0", 0)),
	"lost-pod-after-an-upgrade":            scenario(history.Setup{}, on(history.Remove, 2), on(history.Upgrade, 0), on(history.DeletePod, 0)),
	"reconcile-upgrades":                   scenario(history.Setup{Watcher: true}, on(history.DeclareUpgrade, 0)),
	"replacement-first":                    scenario(history.Setup{OnDelete: true}, action{Kind: history.Scale, N: 6}, on(history.BreakImage, 0), on(history.Replace, 2).killedAt("start the step scale")),
	"respect-on-delete":                    scenario(history.Setup{OnDelete: true}, on(history.ResetManagers, 0), on(history.Upgrade, 0)),
	"restart-jail-risk":                    scenario(history.Setup{}, action{Kind: history.Isolate, Validator: 2, N: 60}, on(history.RollOne, 2).during(0, 70*time.Second)),
	"restart-key":                          scenario(history.Setup{}, on(history.PrepareHandover, 2), on(history.RollOne, 2)),
	"restart-proof":                        scenario(history.Setup{}, on(history.RollSilent, 0)),
	"restart-quorum":                       scenario(history.Setup{}, on(history.DeletePod, 4), on(history.RollOne, 2).during(0, 500*time.Millisecond)),
	"restore-template":                     scenario(history.Setup{Each: true}, on(history.RollSilent, 0)),
	"roll-idle-pods":                       scenario(history.Setup{}, on(history.Remove, 2), on(history.RollTemplate, 0)),
	"rollback":                             scenario(history.Setup{}, on(history.RollCrashing, 0)),
	"stale-key":                            scenario(history.Setup{Immutable: true, Unguarded: true}, on(history.Rotate, 2)),
	"upgrade-evidence":                     scenario(history.Setup{}, on(history.Upgrade, 0), on(history.PostponeUpgrade, 0).at("write spec.upgrades", 5*time.Second)),
	"upgrade-failed-template":              scenario(history.Setup{}, on(history.RollCrashing, 0), on(history.Upgrade, 0)),
	"upgrade-reverted":                     scenario(history.Setup{}, on(history.Upgrade, 0), on(history.Reapply, 0).at("write the managedFields of statefulsets/validator", 2*time.Second)),
	"upgrade-revisions":                    scenario(history.Setup{}, on(history.Upgrade, 0), on(history.Reapply, 0), on(history.RollOne, 2)),
}

func TestScenarios(t *testing.T) {
	pattern, err := regexp.Compile(*selected)
	require.NoError(t, err)
	s := suite{t: t, compares: true}
	for _, name := range slices.Sorted(maps.Keys(scenarios)) {
		if pattern.MatchString(name) {
			s.check(name, scenarios[name])
		}
	}
	s.finish()
}

// A refusal violates no invariant, but these commands must succeed: most are the documented way
// out of a stall.
func TestRemedies(t *testing.T) {
	for _, name := range []string{"keyless-restart", "keyless-trial", "replacement-with-surplus-pods", "replacement-behind-a-broken-pod"} {
		r := play(t, scenarios[name], false)
		require.NoError(t, r.Commands[len(r.Commands)-1].Err, "%s:\n%s", name, strings.Join(r.Trace, "\n"))
	}
}
