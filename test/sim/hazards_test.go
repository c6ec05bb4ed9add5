//go:build sim

package sim

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/configmaps"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

// This file tests every hazard against every way to stop a pod. Each hazard concerns the last validator, which a scale-down removes.

const (
	endangered                  = initialValidators - 1
	reconciliation              = "reconcile"
	eviction                    = "eviction"
	provokeHazard  history.Kind = "provoke the hazard of the test"
)

// waysToStop has the actions with which each operation, reconcile and an eviction stop that validator's pod.
var waysToStop = map[string][]action{
	operation.ScaleUp:   nil,
	operation.Unjail:    nil,
	operation.ScaleDown: {scaleTo(endangered)},
	operation.Remove:    {on(history.Remove, endangered)},
	operation.Replace:   {on(history.Replace, endangered)},
	operation.Roll:      {on(history.RollOne, endangered)},
	operation.Rotate:    {on(history.Rotate, endangered)},
	operation.Handover:  {on(history.Handover, endangered)},
	operation.Resync:    {on(history.ResyncArchive, endangered)},
	operation.Upgrade:   {on(history.Upgrade, 0)},
	operation.Recover:   {panics, deploysFix},
	reconciliation:      {on(history.EditTemplate, 0), on(history.Nothing, 0).after(4 * time.Minute)},
	eviction:            {on(history.Drain, endangered).after(3 * time.Second), on(history.Nothing, 0).after(20 * time.Second)},
}

type hazard struct {
	check   diag.Check
	setup   func(*history.Setup)
	provoke func(*world, *validator)
	// refusal matches the reason with which every other way keeps the pod.
	refusal string
	// harmless has why a way may stop the pod.
	harmless map[string]string
	// unsupported are the ways that stop no pod of this kind of workload in any case.
	unsupported []string
	// polledAfter is when the drain guard notices a hazard for which it gets no event.
	polledAfter time.Duration
}

// because gives several ways one reason.
func because(reason string, ways ...string) map[string]string {
	reasons := map[string]string{}
	for _, way := range ways {
		reasons[way] = reason
	}
	return reasons
}

// besidesRemovals adds the ways after which no pod returns.
func besidesRemovals(reasons ...map[string]string) map[string]string {
	all := because("no next pod is needed", operation.ScaleDown, operation.Remove, operation.Replace)
	for _, more := range reasons {
		maps.Copy(all, more)
	}
	return all
}

func patchingWorkload(patch string) func(*world, *validator) {
	return func(w *world, v *validator) {
		resource := map[bool]cluster.Resource{false: cluster.StatefulSets, true: cluster.Deployments}[w.Deployments]
		w.patch(resource, w.setName(v.index), cluster.Options{Manager: "kubectl-edit"}, "%s", patch)
	}
}

// loadedBeforeAdoption gives the mounted ConfigMap an entry that does not count as an edit.
func loadedBeforeAdoption(entry, text string) func(*world, *validator) {
	return func(w *world, _ *validator) {
		w.cluster.ShowsSettings = true
		w.cluster.Remove(cluster.ConfigMaps, configmaps.WorkingName(flagsName))
		w.patch(cluster.Networks, networkName, cluster.Options{Subresource: "status"}, `{"status":{"configMaps":null}}`)
		w.putFlags(map[string]string{entry: text})
	}
}

func hazards() map[string]hazard {
	const keepsRevision = "the next pod gets the running revision, and not the template"
	stagedWays := []string{operation.Rotate, operation.Handover, operation.Resync, operation.Upgrade, operation.Recover, eviction}
	const nextCheck = 5*time.Minute + resync
	return map[string]hazard{
		"none": {provoke: func(*world, *validator) {}, harmless: because("nothing is wrong", slices.Collect(maps.Keys(waysToStop))...)},
		"a deleted claim": {
			check: diag.ClaimDeletion, provoke: func(w *world, v *validator) { w.deleteClaim(history.Action{}, v) }, refusal: "is being deleted",
		},
		"a start script that erases the data": {
			check: diag.StartScript, provoke: loadedBeforeAdoption(scriptEntry, "rm -rf /data/data"), refusal: "erases the chain data",
			harmless: besidesRemovals(),
		},
		"data beside the claim": {
			check: diag.DataDirectory, setup: func(s *history.Setup) { s.Unguarded, s.Storage = true, history.WrongMount }, provoke: func(*world, *validator) {},
			refusal: "chain data",
		},
		"a Deployment that starts a second pod": {
			check: diag.PodReplacement, setup: func(s *history.Setup) { s.Deployments = true },
			provoke: patchingWorkload(`{"spec":{"strategy":{"type":"RollingUpdate"}}}`), refusal: "strategy RollingUpdate", polledAfter: resync,
			unsupported: []string{operation.ScaleDown, operation.Remove, operation.Replace, operation.Rotate, operation.Handover, reconciliation},
		},
		"an operator that controls the workload": {
			check:   diag.WorkloadOwner,
			provoke: patchingWorkload(`{"metadata":{"ownerReferences":[{"apiVersion":"x.io/v1","kind":"Chain","name":"c","uid":"1","controller":true}]}}`),
			refusal: "Chain c", harmless: because("the operator's StatefulSet recreates the pod, and keeps its template and its replicas",
				operation.Roll, operation.Rotate, operation.Handover, operation.Resync, reconciliation, eviction),
		},
		"a missing ConfigMap": {
			check: diag.References, provoke: func(w *world, _ *validator) { w.cluster.Remove(cluster.ConfigMaps, flagsName) },
			refusal: flagsName + " does not exist", harmless: besidesRemovals(),
		},
		"a missing key Secret": {
			check: diag.References, provoke: func(w *world, v *validator) { w.cluster.Remove(cluster.Secrets, secretName(v.index)) },
			refusal: "Secret", polledAfter: nextCheck,
		},
		"a missing Service of all peers": {
			check: diag.PeerServices, provoke: loadedBeforeAdoption("config.toml", `persistent_peers = "`+strings.Repeat("ab", 20)+`@seed:26656"`),
			refusal: "could reach no peer", harmless: besidesRemovals(),
		},
		"a template without the key": {
			check: diag.KeyMount, provoke: patchingWorkload(`{"spec":{"template":{"spec":{"initContainers":null}}}}`),
			refusal: "does not mount the key", harmless: besidesRemovals(because(keepsRevision, stagedWays...)),
		},
		"a cordoned Kubernetes node with the volume": {
			check: diag.Scheduling, provoke: func(w *world, v *validator) { w.injectNodeFault(history.Action{Kind: history.Cordon, N: 1200}, v) },
			refusal: "is cordoned", harmless: besidesRemovals(because("a drain cordons the Kubernetes node itself, and the budget closes until the pod is back", eviction),
				because("the node has halted, and its next pod starts after the uncordon", operation.Upgrade, operation.Recover)),
		},
		"a policy that denies the pod": {
			check: diag.PodCreation, provoke: func(w *world, _ *validator) { w.cluster.DeniesPods = true }, refusal: "denied the request", polledAfter: nextCheck,
			harmless: besidesRemovals(),
		},
		"a template that cannot be rolled back": {
			check: diag.Rollback, provoke: patchingWorkload(`{"spec":{"revisionHistoryLimit":0,"template":{"metadata":{"annotations":{"edit":"1"}}}}}`),
			refusal: "revisionHistoryLimit", harmless: besidesRemovals(because(keepsRevision, stagedWays...)),
		},
		"a template that is staged under OnDelete": {
			check: diag.UntriedChange, setup: func(s *history.Setup) { s.OnDelete = true }, provoke: func(w *world, _ *validator) { w.editTemplate("", "") },
			refusal: "revision|template", harmless: besidesRemovals(because("a roll tries it, and can roll it back", operation.Roll, reconciliation),
				because(keepsRevision, operation.Upgrade, operation.Recover)),
		},
		"an edited ConfigMap": {
			check: diag.UntriedChange, provoke: func(w *world, _ *validator) { w.editFlags("--pruning") }, refusal: "would deploy the last edit",
			harmless: besidesRemovals(because("a roll tries it, and can restore it", operation.Roll, reconciliation),
				because("the nodes have halted, and their next binary may need the edit", operation.Upgrade, operation.Recover)),
		},
	}
}

func TestEveryCheckAndOperationHasItsPlaceInTheTableOfHazards(t *testing.T) {
	for _, op := range operation.All {
		assert.Contains(t, waysToStop, string(op.Name), "add its actions, or nil if it stops no pod")
	}
	for _, check := range restartcheck.RefusingChecks() {
		assert.True(t, slices.ContainsFunc(slices.Collect(maps.Values(hazards())), func(h hazard) bool { return h.check == check }), "check %q has no hazard", check)
	}
}

func TestEveryHazardAgainstEveryWayToStopAPod(t *testing.T) {
	for name, h := range hazards() {
		for way, actions := range waysToStop {
			if actions == nil {
				continue
			}
			t.Run(name+"/"+way, func(t *testing.T) {
				setup := history.Setup{Each: true, MountedFlags: true, Resyncs: true, NodeReader: true, Watcher: way == reconciliation || way == eviction, DriftRoll: way == reconciliation}
				setup.Window = 600 // enough for any resync
				if h.setup != nil {
					h.setup(&setup)
				}
				topicActions[provokeHazard] = func(w *world, _ history.Action, v *validator) { h.provoke(w, v) }
				first := []action{on(provokeHazard, endangered)}
				if way == eviction {
					first = append(first, on(history.Nothing, 0).after(h.polledAfter))
				}
				r := playWith(t, scenario(setup, slices.Concat(first, actions)...), Options{Verbose: true, Unsettled: true})
				trace := strings.Join(r.Trace, "\n")
				require.Nil(t, r.Violation, trace)
				require.Equal(t, h.harmless[way] != "", slices.Contains(r.Stopped, validatorName(endangered)), "whether the pod is stopped:\n%s", trace)
				if h.harmless[way] == "" && !slices.Contains(h.unsupported, way) {
					require.Regexp(t, h.refusal, trace)
				}
			})
		}
	}
}
