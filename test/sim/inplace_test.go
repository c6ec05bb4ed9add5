//go:build sim

package sim

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

const (
	shareFlags   history.Kind = "deploy another application with the mounted ConfigMap"
	forgetLoaded history.Kind = "remove status.configMaps, which release c3cdd378 did not write"
)

func init() {
	topicActions[shareFlags] = func(w *world, _ history.Action, _ *validator) {
		other := &appsv1.DaemonSet{ObjectMeta: metav1.ObjectMeta{Name: "exporter"}}
		w.mountFlags(&other.Spec.Template.Spec)
		w.cluster.Put(cluster.DaemonSets, other)
	}
	topicActions[forgetLoaded] = func(w *world, _ history.Action, _ *validator) {
		w.patch(cluster.Networks, networkName, cluster.Options{Subresource: "status"}, `{"status":{"configMaps":null}}`)
	}
}

var (
	withFlags  = history.Setup{MountedFlags: true}
	breakFlags = on(history.BreakFlags, 0)
)

func TestWhenARollbackRestoresAConfigMap(t *testing.T) {
	const restored = "the rollback has restored ConfigMap " + flagsName
	for name, c := range map[string]struct {
		history.History
		isRestored bool
		text       string
	}{
		"a container fails with the edit": {scenario(withFlags, breakFlags, on(history.Roll, 0)), true, "patch configmap " + flagsName},
		"and with a new template":         {scenario(withFlags, breakFlags, on(history.RollTemplate, 0)), true, "was rolled back"},
		"and so does the rollback's pod":  {scenario(withFlags, breakFlags, on(history.RollUnpullable, 0)), true, "was rolled back"},
		"no container starts with it":     {scenario(withFlags, on(history.EditFlags, 0), on(history.RollUnpullable, 0)), false, "was rolled back"},
		"another workload uses it":        {scenario(withFlags, on(shareFlags, 0), on(history.EditFlags, 0), on(history.RollCrashing, 0)), false, "DaemonSet exporter uses it too"},
		"the user forbids a rollback":     {scenario(withFlags, breakFlags, on(history.RollMigrating, 0)), false, "cannot be undone"},
	} {
		t.Run(name, func(t *testing.T) {
			r := play(t, c.History, false)
			trace := strings.Join(r.Trace, "\n")
			require.Nil(t, r.Violation, trace)
			require.Equal(t, fault.TimedOut, fault.CodeOf(r.LastErr), trace)
			require.Contains(t, step.ErrorLine(r.LastErr), c.text)
			require.Equal(t, c.isRestored, strings.Contains(step.ErrorLine(r.LastErr), restored), step.ErrorLine(r.LastErr))
			require.Equal(t, c.isRestored, strings.Contains(trace, "patch configmaps/"+flagsName+"\n"), trace)
		})
	}
}

func TestALaterRunFinishesTheRollbackOfAConfigMap(t *testing.T) {
	watched := history.Setup{MountedFlags: true, Watcher: true}
	for effect := range play(t, scenario(watched, breakFlags, on(history.RollOne, 2)), false).Commands[0].Effects {
		killed := on(history.RollOne, 2).killedAfter(effect + 1)
		for _, h := range []history.History{scenario(watched, breakFlags, killed), scenario(withFlags, breakFlags, killed, on(forgetLoaded, 0))} {
			r := play(t, h, false)
			require.Nil(t, r.Violation, "%s\n%s", h, strings.Join(r.Trace, "\n"))
			require.True(t, r.Ready, "%s\n%s", h, strings.Join(r.Trace, "\n"))
		}
	}
}

func TestOnlyAChangeOutsideADevnetHasADefaultTrial(t *testing.T) {
	production := history.Setup{Production: true, MountedFlags: true}
	for name, c := range map[string]struct {
		history.History
		hasTrial bool
	}{
		"a template":  {scenario(production, on(history.RollTemplate, 0)), true},
		"a ConfigMap": {scenario(production, on(history.EditFlags, 0), on(history.Roll, 0)), true},
		"no change":   {scenario(production, on(history.Roll, 0)), false},
		"a devnet":    {scenario(withFlags, on(history.RollTemplate, 0)), false},
	} {
		r := playWith(t, c.History, Options{Unsettled: true})
		require.NoError(t, r.LastErr, name)
		require.Equal(t, c.hasTrial, r.Duration > time.Minute+20*time.Second, "%s takes %s", name, r.Duration)
		require.Less(t, r.Duration, 2*time.Minute, "only the first validator has the trial")
	}
}

func TestAResyncDeploysNoStagedTemplate(t *testing.T) {
	resyncs := on(history.ResyncArchive, 2).after(30 * time.Second)
	for _, setup := range []history.Setup{{OnDelete: true}, {OnDelete: true, Each: true}, {Each: true, Unguarded: true}, {}} {
		setup.Resyncs, setup.Window = true, 600
		for _, actions := range [][]action{
			{on(history.CorruptData, 2), on(history.BreakTemplate, 0), resyncs},
			{on(history.CorruptData, 2), resyncs, on(history.BreakTemplate, 0).at("record the transition of validator-2", 0)},
		} {
			h := scenario(setup, actions...)
			r := playWith(t, h, Options{Unsettled: true})
			require.False(t, slices.ContainsFunc(r.Trace, func(line string) bool { return strings.Contains(line, "is created: chain:v1, crash") }),
				"%s\n%s", h, strings.Join(r.Trace, "\n"))
		}
	}
}

func TestADrainWaitsForTheUnjailThatRestoresTheMargin(t *testing.T) {
	four := history.Setup{Watcher: true, Stakes: history.Stakes{100, 100, 100, 100}}
	jails, drains := action{Kind: history.Isolate, Validator: 3, N: 100}, on(history.Drain, 0).after(3*time.Minute)
	require.Empty(t, play(t, scenario(four, jails, drains), false).Stopped)
	require.Contains(t, play(t, scenario(four, jails, on(history.Unjail, 3).after(5*time.Minute), drains), false).Stopped, validatorName(0))
}
