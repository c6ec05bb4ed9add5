//go:build sim

package sim

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

const (
	labelForFlux  history.Kind = "give the StatefulSets the label of Flux"
	scaleInRepair history.Kind = "kubectl scale vnet --replicas=6, and --replicas=N when the repair has the lock"
)

func init() {
	topicActions[labelForFlux] = func(w *world, _ history.Action, _ *validator) {
		for _, set := range w.allSets() {
			w.patch(cluster.StatefulSets, set.Name, cluster.Options{Manager: "kubectl-label"}, `{"metadata":{"labels":{%q:"nodes"}}}`, fluxLabel)
		}
	}
	topicActions[scaleInRepair] = func(w *world, a history.Action, _ *validator) {
		scale := func(count int) {
			w.edited()
			w.RequestCount(count)
			w.patch(cluster.Networks, networkName, cluster.Options{Manager: "kubectl", Subresource: "scale"}, `{"spec":{"wanted":%d}}`, count)
		}
		var awaitLock func()
		awaitLock = func() {
			if w.storedHolder() == "" {
				w.clock.After(time.Millisecond, awaitLock)
				return
			}
			scale(a.N)
		}
		scale(6)
		awaitLock()
	}
}

func TestReconcileEndsTheHoldOfAKilledRun(t *testing.T) {
	for _, command := range []history.Kind{history.RollSilent, history.Upgrade} {
		played := func(a action) (Result, string) {
			r := play(t, scenario(history.Setup{Each: command == history.RollSilent}, action{Kind: labelForFlux}, a), true)
			trace := strings.Join(r.Trace, "\n")
			require.Nil(t, r.Violation, trace)
			return r, trace
		}
		whole, trace := played(on(command, 0))
		require.Regexp(t, workload.HoldAnnotation+":(true|validator)", trace)
		for effect := range whole.Commands[0].Effects {
			played(on(command, 0).killedAfter(effect + 1))
		}
	}
}

func TestARepairKeepsALaterEditOfTheCount(t *testing.T) {
	for _, count := range []int{history.InitialValidators, 7} {
		r := play(t, scenario(history.Setup{}, action{Kind: scaleInRepair, N: count}), true)
		trace := strings.Join(r.Trace, "\n")
		require.Nil(t, r.Violation, trace)
		require.Contains(t, trace, "the count was edited after the repair to 6 validators began")
		require.True(t, r.Ready, trace)
		require.Contains(t, r.Outcome.String(), validatorName(count-1)+": bonded", trace)
	}
}
