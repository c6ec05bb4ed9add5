//go:build sim

package sim

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

const (
	setDoubleSignCheck history.Kind = "set double_sign_check_height to N in the template"
	stageCrashing      history.Kind = "put the upgrade's image into a template that crashes"
	fixTemplate        history.Kind = "set a template that works"
	selfHeal           history.Kind = "reapply the manifests one second after each of the next N changes of the image"
	loseSecret         history.Kind = "delete the Secret of NAME for N s"
	cordonHalfway      history.Kind = "once two pods have a halt height, cordon the Kubernetes node of NAME for N s"
	reportEntries      history.Kind = "print spec.upgrades"
)

func init() {
	maps.Copy(topicActions, map[history.Kind]func(*world, history.Action, *validator){
		setDoubleSignCheck: func(w *world, a history.Action, _ *validator) {
			w.edited()
			all := w.containers(sharedSet, w.template)
			all[0].Env = append(all[0].Env, corev1.EnvVar{Name: "CHAIN_CONSENSUS_DOUBLE_SIGN_CHECK_HEIGHT", Value: strconv.Itoa(a.N)})
			list, err := json.Marshal(all)
			w.must(err)
			w.patch(cluster.StatefulSets, sharedSet, cluster.Options{Manager: "kubectl-edit"}, `{"spec":{"template":{"spec":{"containers":%s}}}}`, list)
		},
		stageCrashing: func(w *world, _ history.Action, _ *validator) {
			w.edited()
			w.setTemplate(template{image: newImage, behavior: crashes, edits: w.template.edits + 1})
		},
		fixTemplate: func(w *world, _ history.Action, _ *validator) {
			w.edited()
			w.editTemplate("", "")
		},
		selfHeal:      func(w *world, a history.Action, _ *validator) { w.healImage(a.N) },
		cordonHalfway: (*world).cordonHalfway,
		loseSecret: func(w *world, a history.Action, v *validator) {
			secret := w.cluster.Secret(secretName(v.index)).DeepCopy()
			w.cluster.Remove(cluster.Secrets, secret.Name)
			w.clock.After(time.Duration(a.N)*time.Second, func() { w.cluster.Put(cluster.Secrets, secret) })
		},
		reportEntries: func(w *world, _ history.Action, _ *validator) {
			w.tracef("spec.upgrades has %d entries", len(w.network().Spec.Upgrades))
		},
	})
}

func (w *world) cordonHalfway(a history.Action, v *validator) {
	halting := slices.DeleteFunc(w.cluster.AllPods(), func(p *corev1.Pod) bool { return w.haltHeightOf(&p.Spec) == 0 })
	if len(halting) < 2 {
		w.clock.After(time.Second, func() { w.cordonHalfway(a, v) })
		return
	}
	a.Kind = history.Cordon
	w.inject(a, v)
}

// healImage models a GitOps tool that reverts the next changes of the image.
func (w *world) healImage(times int) {
	if times == 0 {
		return
	}
	if cluster.Main(&w.cluster.StatefulSet(sharedSet).Spec.Template.Spec).Image == w.template.image {
		w.clock.After(100*time.Millisecond, func() { w.healImage(times) })
		return
	}
	w.clock.After(time.Second, func() {
		w.tracef("the GitOps tool reapplies the manifests")
		w.edited()
		w.applyManifests()
		w.healImage(times - 1)
	})
}

var (
	forking = history.Setup{Resyncs: true, Watcher: true, NodeReader: true}
	ordered = history.Setup{Ordered: true, BlockProbe: true, Unguarded: true}
	// A cordon of 300 seconds ends shortly before this halt height.
	fork = action{Kind: history.UpgradeAtHeight, N: 365}
)

// halfHour makes every start take longer than spec.safety.restartSeconds and the timeouts.
func halfHour(s history.Setup) history.Setup {
	s.StartSeconds, s.RestartSeconds = 1800, 300
	return s
}

var _ = addScenarios(map[string]history.History{
	"ordered-upgrade":             scenario(ordered, on(history.Upgrade, 0)),
	"ordered-recovery":            scenario(ordered, on(history.PanicSoon, 0), on(history.RecoverImage, 0).after(5*time.Second)),
	"abandon-halt-height":         scenario(forking, nodeFault(cordonHalfway, 2, 300), fork),
	"halt-height-after-a-cordon":  scenario(forking, nodeFault(cordonHalfway, 2, 120), fork),
	"halt-height-admission":       scenario(forking, on(history.EditTemplate, 0), action{Kind: history.DeclareHaltHeight, N: 200}),
	"halt-height-without-a-guard": scenario(history.Setup{Watcher: true, Unguarded: true}, action{Kind: history.DeclareHaltHeight, N: 200}),
	"halt-height-staged":          scenario(forking, action{Kind: history.StageHaltHeight, N: 200}),
	"halt-height-withdrawn":       scenario(forking, action{Kind: history.DeclareHaltHeight, N: 400}, on(history.EditTemplate, 0).after(2*time.Minute), on(history.WithdrawUpgrades, 0)),
	"late-halt":                   scenario(history.Setup{Resyncs: true, LateHalt: true}, action{Kind: history.UpgradeAtHeight, N: 150}),
	"upgrade-untried-template":    scenario(history.Setup{}, on(history.BreakTemplate, 0), on(history.Upgrade, 0)),
	"recovery-untried-template":   scenario(resyncing, on(history.BreakTemplate, 0), on(history.PanicSoon, 0).after(5*time.Second), on(history.RecoverImage, 0).after(5*time.Second)),
})

func TestUpgradeOutcomes(t *testing.T) {
	doubleSignCheck := []action{{Kind: setDoubleSignCheck, N: 10}, on(history.Roll, 0)}
	with := func(s history.Setup, first []action, then ...action) history.History {
		return scenario(s, slices.Concat(first, then)...)
	}
	watched := history.Setup{Watcher: true}
	requireUpgradeOutcomes(t, map[string]upgradeOutcome{
		"ordered-upgrade":  {codes: []fault.Code{fault.OK}},
		"ordered-recovery": {codes: []fault.Code{fault.OK}},
		"ordered pods that migrate for half an hour": {history: scenario(halfHour(ordered), on(history.Upgrade, 0)), codes: []fault.Code{fault.OK}},
		"a recovery of pods that start for half an hour": {
			history: scenario(halfHour(ordered), on(history.PanicSoon, 0), on(history.RecoverImage, 0).after(5*time.Second)), codes: []fault.Code{fault.OK},
		},
		"abandon-halt-height":         {codes: []fault.Code{fault.Refused}, shows: `(?s)halt height \d+\n.*HaltHeightAbandoned`, lacks: "created: chain:v1-fork"},
		"halt-height-after-a-cordon":  {codes: []fault.Code{fault.Refused}, shows: "event Upgraded"},
		"halt-height-admission":       {shows: "UpgradeUnprepared.*has a pending change", lacks: "is created"},
		"halt-height-without-a-guard": {shows: "event Upgraded", lacks: "UpgradeUnprepared"},
		"halt-height-staged":          {shows: "UpgradeUnprepared.*belongs only in spec.upgrades", lacks: "is created"},
		"halt-height-withdrawn":       {shows: "TemplateReverted", lacks: "created: .*edit 1"},
		"one of two sentries fails while the halt height is set": {
			history: scenario(behindSharedSet, action{Kind: history.UpgradeAtHeight, N: 300}, on(history.CorruptData, sentryA).at("delete the pod of validator-0", 0)),
			codes:   []fault.Code{fault.TimedOut}, shows: `(?s)only through follower sentry-b.*HaltHeightAbandoned`, lacks: "created: chain:v1-fork",
		},
		"a halt height that only two validators have": {
			history: scenario(history.Setup{Resyncs: true, NodeReader: true}, nodeFault(cordonHalfway, 2, 300), fork,
				on(history.UpgradeAtHeight, 0).after(7*time.Minute), on(history.WithdrawUpgrades, 0), on(history.Recover, 0)),
			codes: []fault.Code{fault.Refused, fault.Refused, fault.OK}, shows: "did not halt at height", lacks: "created: chain:v1-fork",
		},
		"one validator lacks the halt height, and another fails": {
			history: scenario(history.Setup{Resyncs: true, NodeReader: true, World: history.World{Window: 2000}}, nodeFault(cordonHalfway, 4, 300), fork, on(history.CorruptData, 0),
				on(history.UpgradeAtHeight, 0).after(7*time.Minute), on(history.WithdrawUpgrades, 0), on(history.Recover, 0)),
			codes: []fault.Code{fault.Refused, fault.Refused, fault.TimedOut}, shows: "validator-0 and validator-4 .* did not halt at height", lacks: "created: chain:v1-fork",
		},
		"a halt height is withdrawn beside a node that fails": {
			history: scenario(history.Setup{Resyncs: true, Watcher: true}, action{Kind: history.DeclareHaltHeight, N: 900},
				on(history.CorruptData, 0).after(2*time.Minute), on(history.WithdrawUpgrades, 0).after(2*time.Minute)),
			shows: `pod validator-4 is created: chain:v1, sign, edit 0\n(?s:.*)validator-0 did not sign after the restart`,
		},
		"unknown peers hold back a halt height, but no other repair": {
			history: scenario(forking, action{Kind: history.HidePeers, N: 120}, action{Kind: history.DeclareHaltHeight, N: 900},
				action{Kind: history.ScaleNetwork, N: 6}, on(reportEntries, 0).after(100*time.Second)),
			shows: `(?s)UpgradeUnprepared[^\n]*net_info.*event Staked.*spec.upgrades has 1 entries`,
		},
		"the removal of a halt height needs an unjail": {
			history: scenario(history.Setup{Resyncs: true, Watcher: true, Unjail: true, World: history.World{Stakes: history.Stakes{100, 100, 100, 100}}},
				action{Kind: history.DeclareHaltHeight, N: 600}, nodeFault(history.Isolate, 2, 90).after(2*time.Minute),
				on(history.WithdrawUpgrades, 0).after(70*time.Second), on(reportEntries, 0).after(8*time.Minute)),
			shows: `(?s)event Refused.*event Staked`, lacks: "ChainHalted",
		},
		"a halt height that has passed stays reported": {
			history: scenario(forking, action{Kind: history.DeclareHaltHeight, N: 20}, on(reportEntries, 0).after(time.Minute)),
			shows:   `UpgradeUnprepared: the chain has continued without upgrade "fork"`, lacks: "too old|is created",
		},
		"an upgraded node without its key does not keep the lock": {
			history: scenario(watched, on(history.DeclareUpgrade, 0), on(history.PrepareHandover, 0).after(5*time.Second)),
			shows:   "is applied at height.*restore the staked key", lacks: "is not proven to sign",
		},
		"an upgraded node that stays unready does not keep the lock": {
			history: scenario(watched, on(history.Upgrade, 0), nodeFault(history.LoseNode, 1, 600).during(1, 20*time.Second)), codes: []fault.Code{fault.TimedOut},
			shows: "is applied at height.*validator-1 to be ready", lacks: "validator-0 is not proven to sign",
		},
		"a cordon before the height": {
			history: scenario(history.Setup{NodeReader: true}, nodeFault(history.Cordon, 2, 10), on(history.Upgrade, 0)),
			codes:   []fault.Code{fault.OK}, shows: "UpgradeUnprepared.*validator-2: its pod could not be scheduled",
		},
		"late-halt":                 {codes: []fault.Code{fault.OK}},
		"upgrade-untried-template":  {codes: []fault.Code{fault.OK}, shows: "TemplateReverted", lacks: "created: .*crash"},
		"recovery-untried-template": {codes: []fault.Code{fault.OK}, shows: "TemplateReverted", lacks: "created: .*crash"},
		"a template that is edited during the halt": {
			history: scenario(resyncing, on(history.PanicSoon, 0), on(history.EditTemplate, 0).after(20*time.Second), on(history.RecoverImage, 0)),
			codes:   []fault.Code{fault.OK}, shows: "created: .*edit 1", lacks: "TemplateReverted",
		},
		"a staged template": {
			history: scenario(history.Setup{}, on(history.EditTemplate, 0), on(history.StageUpgrade, 0), on(history.Upgrade, 0)),
			codes:   []fault.Code{fault.OK}, shows: "created: chain:v2.*edit 1",
		},
		"double_sign_check_height refuses an upgrade": {
			history: with(history.Setup{}, doubleSignCheck, on(history.Upgrade, 0)), codes: []fault.Code{fault.OK, fault.Refused}, shows: "sets double_sign_check_height to 10",
		},
		"double_sign_check_height refuses a recovery": {
			history: with(resyncing, doubleSignCheck, on(history.PanicSoon, 0), on(history.RecoverImage, 0).after(5*time.Second), action{Kind: setDoubleSignCheck}, on(history.RecoverImage, 0)),
			codes:   []fault.Code{fault.OK, fault.Refused, fault.OK}, shows: "sets double_sign_check_height to 10",
		},
		"double_sign_check_height under a declared upgrade": {
			history: with(watched, doubleSignCheck, on(history.DeclareUpgrade, 0)), codes: []fault.Code{fault.OK}, shows: "UpgradeUnprepared.*double_sign_check_height",
		},
		"a missing Secret under a declared upgrade": {
			history: scenario(watched, action{Kind: loseSecret, Validator: 2, N: 12}, on(history.DeclareUpgrade, 0), on(history.Reapply, 0).after(3*time.Second)),
			shows:   "UpgradeUnprepared.*validator-2-keys does not exist",
		},
		"pods that crash release the lock for the remedy": {
			history: scenario(history.Setup{}, on(stageCrashing, 0), on(history.Upgrade, 0), on(fixTemplate, 0), on(history.Upgrade, 0)),
			codes:   []fault.Code{fault.TimedOut, fault.OK}, shows: "the chain did not resume.*no-such-flag",
		},
		"a scale-up yields the lock": {
			history: scenario(history.Setup{Watcher: true, World: history.World{StartSeconds: 200, Window: 2000}}, action{Kind: history.Scale, N: 6}, on(history.DeclareUpgrade, 0).at("write the managedFields", 0),
				on(reportEntries, 0).after(8*time.Minute)), // the new node starts twice
			codes: []fault.Code{fault.Refused}, shows: `(?s)releases the lock.*event Upgraded.*6 bonded`,
		},
		"a tool that reverts the image while the pods stop": {
			history: scenario(history.Setup{SlowStop: true, World: history.World{Window: 2000}}, action{Kind: selfHeal, N: 8}, on(history.Upgrade, 0)),
			codes:   []fault.Code{fault.OK}, lacks: "created: chain:v1",
		},
		"a validator whose key has moved": {
			history: scenario(history.Setup{Each: true}, on(history.HandoverOut, 4), on(history.Upgrade, 0), on(history.Remove, 4)),
			codes:   []fault.Code{fault.OK, fault.OK, fault.OK},
		},
		"a cancelled upgrade": {
			history: scenario(history.Setup{}, on(history.Upgrade, 0), on(history.CancelUpgrade, 0).during(1, 5*time.Second), on(reportEntries, 0)),
			codes:   []fault.Code{fault.Config}, shows: "spec.upgrades has 0 entries",
		},
	})
}

type upgradeOutcome struct {
	history      history.History // by default the scenario of that name
	codes        []fault.Code    // of the commands
	shows, lacks string          // patterns for the trace
}

func requireUpgradeOutcomes(t *testing.T, cases map[string]upgradeOutcome) {
	t.Helper()
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			if c.history.Actions == nil {
				c.history = scenarios[name]
			}
			r := play(t, c.history, false)
			trace := strings.Join(r.Trace, "\n")
			var codes []fault.Code
			for _, command := range r.Commands {
				codes, trace = append(codes, fault.CodeOf(command.Err)), fmt.Sprint(trace, "\nresult: ", command.Err)
			}
			require.Nil(t, r.Violation, trace)
			require.Equal(t, c.codes, codes, trace)
			require.True(t, regexp.MustCompile(c.shows).MatchString(trace), "the trace lacks %q:\n%s", c.shows, trace)
			require.False(t, c.lacks != "" && regexp.MustCompile(c.lacks).MatchString(trace), "the trace has %q:\n%s", c.lacks, trace)
		})
	}
}

// The chain resumes without the last validator, whose pod only the next run replaces.
func TestAnUpgradeOnALostNodeGetsNoValidatorJailed(t *testing.T) {
	partial := 0
	for effect := 10; effect <= 16; effect++ {
		r := play(t, scenario(onNodes, on(history.Upgrade, 0), nodeFault(history.LoseRun, 0, 150).during(effect, 0)), false)
		trace := strings.Join(r.Trace, "\n")
		require.Nil(t, r.Violation, trace)
		require.True(t, r.Ready && !strings.Contains(trace, "the chain jails"), trace)
		if strings.Contains(trace, "1 validator to get the new binary") {
			partial++
		}
	}
	require.Positive(t, partial, "no run was lost before its last deletion")
}

func TestStalledHasTheRefusalOfARepeatedUpgrade(t *testing.T) {
	upgrade := on(history.Upgrade, 0)
	r := playWith(t, scenario(history.Setup{}, upgrade.interruptedAt(history.Terminated, "start the step roll"), on(history.PrepareHandover, 1), upgrade), Options{Unsettled: true})
	require.ErrorContains(t, r.LastErr, "the Secret of validator-1")
	require.Contains(t, meta.FindStatusCondition(r.Conditions, v1alpha1.ConditionStalled).Message, "the Secret of validator-1")
}
