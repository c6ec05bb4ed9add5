package rollout

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

var all = roster.Ordinals{0, 1, 2}

// vary returns each world once for each value.
func vary[T any](worlds []world, values []T, set func(*world, T)) (more []world) {
	for _, w := range worlds {
		for _, v := range values {
			set(&w, v)
			more = append(more, w)
		}
	}
	return more
}

// everyWorld has every pod with and without a record. A pod with the template may also have been proven with another revision.
func everyWorld() []world {
	worlds, both := []world{{powers: []int64{2, 3, 4}}}, []bool{false, true}
	for range all {
		worlds = vary(worlds, []string{"a-", "aa", "bb", "t-", "ta", "tb", "tt"}, func(w *world, node string) {
			known := len(worlds[0].pods)
			w.pods, w.proven = w.pods[:known]+node[:1], w.proven[:known]+node[1:]
		})
	}
	worlds = vary(worlds, both, func(w *world, v bool) { w.each = v })
	worlds = vary(worlds, []strategy{rolling, partition, onDelete, restarts, pinned}, func(w *world, v strategy) { w.strategy = v })
	worlds = vary(worlds, []v1alpha1.RolloutState{"", v1alpha1.RolloutAccepted, v1alpha1.RolloutFailed}, func(w *world, v v1alpha1.RolloutState) { w.change = v })
	// A node that is proven with an irreversible change has superseded its previous revision.
	worlds = vary(worlds, both, func(w *world, v bool) { w.irreversible, w.superseded = v, v && strings.Contains(w.proven, "t") })
	worlds = vary(worlds, both, func(w *world, v bool) { w.crashes = v })
	return slices.DeleteFunc(worlds, func(w world) bool { return w.irreversible && w.change == "" })
}

// holds ends the test with the world in which a rule is broken.
type holds func(ok bool, rule string)

func TestTheRulesHoldInEveryWorld(t *testing.T) {
	t.Parallel()
	worlds := everyWorld()
	require.Len(t, worlds, 34300)
	for _, w := range worlds {
		check := func(ok bool, rule string) {
			if !ok {
				t.Fatalf("%s: %+v", rule, w)
			}
		}
		f := w.facts()
		for _, o := range all {
			checkRestart(check, w, f, o)
		}
		checkBase(check, w, f)
		checkStrategies(check, w, f)
		checkUpgrade(check, w, f)
	}
}

func checkRestart(check holds, w world, f *Planner, o int) {
	unit := f.states.ByOrdinal[o]
	check(f.RestartTarget(o, RestartRequest{}).ToRevision == unit.PodRevision, "1: a restart without a request keeps the revision")
	target := f.RestartTarget(o, RestartRequest{DeploysTemplate: true})
	check(target.ToRevision == unit.TemplateRevision, "1: a request deploys the template")
	if w.change != "" && w.proven[o] != '-' {
		check(f.ProvenRevision(o) == w.name(o, w.proven[o]), "2: a revision on trial does not pass for proven")
	}
	if !unit.IsOutdated {
		return
	}
	check(target.NoRollback == w.irreversible, "3: an irreversible change stays so without the flag, and no other change does")
	check(f.HasFailedTemplate(o) == (w.change == v1alpha1.RolloutFailed), "3: a failure applies to every StatefulSet")
	if !target.NoRollback {
		check(target.FromRevision == unit.PodRevision || w.crashes && o == 2, "2: a working node falls back to its revision")
		check(applied(f, f.UpdatesToRollBack(o, target.FromRevision)).states.ByOrdinal[o].CanCreateRevision(target.FromRevision), "2: the StatefulSet can create the fallback")
	}
}

func checkBase(check holds, w world, f *Planner) {
	if w.each {
		return
	}
	power, migrated := map[string]int64{}, w.superseded
	for _, o := range all {
		power[f.RequiredRevision(o)] += w.powers[o]
		migrated = migrated || w.irreversible && w.pods[o] == 't' && w.proven[o] == 'a' && (o != 2 || !w.crashes)
	}
	base := f.BaseRevision(0)
	check(power[base] > 0 && base == f.BaseRevision(2), "4: a StatefulSet has one base, which a node needs")
	if migrated {
		check(base != "a" && !f.MayRollBackTo(0, "a"), "4: migrated data wins")
	}
	crashesWithNewRevision := w.crashes && w.proven[2] != '-' && w.proven[2] != w.pods[2] && f.RequiredRevision(2) == w.name(2, w.pods[2])
	if !w.irreversible && w.change != v1alpha1.RolloutFailed && !crashesWithNewRevision {
		check(power[base] == max(power["a"], power["b"], power["t"]), "4: voting power wins")
	}
}

func checkStrategies(check holds, w world, f *Planner) {
	paused := applied(f, f.UpdatesToPause(all))
	settled := applied(paused, paused.UpdatesToPin())
	check(len(settled.UpdatesToPause(all))+len(settled.UpdatesToPin()) == 0, "a second pass writes nothing")
	for _, o := range all {
		unit := settled.states.ByOrdinal[o]
		check(unit.IsRolloutPaused && unit.TemplateRevision == w.name(o, 't'), "1: an edit restarts no pod, and stays pending")
		if w.strategy != onDelete && w.strategy != pinned && !w.irreversible {
			check(!unit.IsOutdated || unit.NextPodRevision != unit.TemplateRevision, "1: a lost pod gets no pending template")
		}
		if !w.each && w.superseded && f.BaseRevision(o) == "t" {
			check(unit.NextPodRevision == "t", "4: a lost pod can open migrated data")
		}
	}
}

// checkUpgrade halts all nodes but the first.
func checkUpgrade(check holds, w world, f *Planner) {
	d := ImageDeployment{Image: "v2", Bases: map[string]string{}, Nodes: all, HaltedNodes: all[1:], NodesBelowHeight: all[:1]}
	for _, o := range all {
		d.Bases[f.states.ByOrdinal[o].TemplateRevision] = f.BaseForImage(o, d.Image)
	}
	after := applied(f, f.UpdatesToDeploy(d))
	for _, o := range d.HaltedNodes {
		check(after.states.ByOrdinal[o].NextPodRevision == f.BaseRevision(o)+"+v2", "5: a halted node gets the base with the image")
	}
	check(!w.each || !strings.Contains(after.states.ByOrdinal[0].NextPodRevision, "v2"), "5: a node below the height keeps its binary")
	check(maps.EqualFunc(after.states.ByOrdinal, applied(after, after.UpdatesToDeploy(d)).states.ByOrdinal, func(a, b workload.NodeState) bool {
		return a.NextPodRevision == b.NextPodRevision && a.TemplateRevision == b.TemplateRevision
	}), "a resumed upgrade changes nothing")

	f.vnet.Status.Upgrades = []v1alpha1.UpgradeStatus{{PreviousRevisions: []string{w.name(1, 'a'), w.name(1, 'b')}}}
	if w.pods[1] == 't' {
		check(!NewPlanner(f.vnet, f.states).MayRollBackTo(1, w.name(1, 'a')), "3: no fallback crosses an upgrade")
	}
}
