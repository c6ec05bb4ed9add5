//go:build sim

package sim

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/history"
	"github.com/rollcall-dev/rollcall/test/sim/cluster"
)

const useRollingUpdate history.Kind = "give the Deployment of NAME the strategy RollingUpdate"

func init() {
	topicActions[useRollingUpdate] = func(w *world, _ history.Action, v *validator) {
		w.edited()
		w.patch(cluster.Deployments, w.setName(v.index), cluster.Options{Manager: "helm"}, `{"spec":{"strategy":{"type":"RollingUpdate"}}}`)
	}
}

var (
	deployed        = history.Setup{Each: true, Deployments: true, Unguarded: true, Resyncs: true, Unjail: true, NodeStatus: true, World: history.World{Window: 600}}
	deployedGuarded = history.Setup{Each: true, Deployments: true, Resyncs: true, Watcher: true, World: history.World{Window: 600}}
)

var _ = addScenarios(map[string]history.History{
	"deployment-on-a-lost-node": scenario(deployed, on(history.Upgrade, 0), action{Kind: history.LoseNode, Validator: 2, N: 200}.at("record the plan", 0)),
	"listed-rollback":           scenario(history.Setup{Listed: true}, on(history.RollSilent, 0).killedAt("write the managedFields of statefulsets/validator")),
})

// layoutCase is a history whose last command ends with a code, and that creates so many pods.
type layoutCase struct {
	history.History
	code    fault.Code
	created int
}

var deploymentOperations = map[string]layoutCase{
	"roll":    {scenario(deployed, on(history.Roll, 0)), fault.OK, 5},
	"upgrade": {scenario(deployed, on(history.Upgrade, 0)), fault.OK, 5},
	"recover": {scenario(deployed, on(history.PanicSoon, 0), on(history.RecoverImage, 0).after(10*time.Second)), fault.OK, 5},
	"resync":  {scenario(deployed, on(history.ResyncByJob, 2)), fault.OK, 2},
}

// playLayout plays a history that must end with a ready network.
func playLayout(t *testing.T, h history.History) (Result, string) {
	t.Helper()
	r := judge(t, h)
	trace := h.String() + "\n" + strings.Join(r.Trace, "\n")
	require.Nil(t, r.Violation, trace)
	require.True(t, r.Ready, trace)
	return r, trace
}

func checkLayouts(t *testing.T, cases map[string]layoutCase) {
	t.Helper()
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			r := play(t, c.History, false)
			trace := strings.Join(r.Trace, "\n")
			require.Nil(t, r.Violation, trace)
			require.Equal(t, c.code, fault.CodeOf(r.LastErr), trace)
			require.Equal(t, c.created, strings.Count(trace, "is created"), trace)
			require.True(t, r.Ready, trace)
			require.False(t, c.Setup.Deployments && strings.Contains(trace, "delete pods/"), trace)
		})
	}
}

func TestDeploymentOperations(t *testing.T) {
	lost := action{Kind: history.LoseNode, Validator: 2, N: 150}
	checkLayouts(t, deploymentOperations)
	checkLayouts(t, map[string]layoutCase{
		"halt height":           {scenario(deployedGuarded, action{Kind: history.UpgradeAtHeight, N: 500}), fault.OK, 10},
		"state sync":            {scenario(deployedGuarded, on(history.CorruptData, 2), on(history.Resync, 2)), fault.OK, 1},
		"lagging node":          {scenario(deployed, isolated(2, 90), on(history.Upgrade, 0)), fault.OK, 5},
		"roll after an upgrade": {scenario(deployed, on(history.Upgrade, 0), on(history.RollOne, 1)), fault.OK, 6},
		"rolling update":        {scenario(deployed, on(useRollingUpdate, 3), on(history.Roll, 0)), fault.Refused, 0},
		"lost node":             {scenario(deployed, lost, on(history.RollOne, 2).after(50*time.Second)), fault.Refused, 0},
		"second pod":            {scenario(deployed, lost, on(history.DeletePod, 2), on(history.RollOne, 2).after(20*time.Second)), fault.Refused, 1},
	})
}

func TestDeploymentsWithKilledRunsAndLostPods(t *testing.T) {
	for name, c := range deploymentOperations {
		t.Run(name, func(t *testing.T) {
			r, _ := playLayout(t, c.History)
			stride := 1 + r.Commands[0].Effects/30 // a long operation repeats its effects for each node
			for effect := 1; effect < r.Commands[0].Effects; effect += stride {
				killed, disturbed, last := c.History, c.History, len(c.Actions)-1
				killed.Actions = append(slices.Clone(c.Actions[:last]), history.Action(action(c.Actions[last]).killedAfter(effect)))
				playLayout(t, killed)
				disturbance := []action{{Kind: history.LoseNode, Validator: 2, N: 100}, on(history.DeletePod, 2)}[effect/stride%2]
				disturbed.Actions = append(slices.Clone(c.Actions), history.Action(disturbance.during(effect, 0)))
				playLayout(t, disturbed)
			}
		})
	}
}

func TestNamedValidatorsThatShareAStatefulSet(t *testing.T) {
	listed := history.Setup{Listed: true, Ordered: true, Resyncs: true}
	checkLayouts(t, map[string]layoutCase{
		"roll":     {scenario(listed, on(history.RollTemplate, 0)), fault.OK, 5},
		"rollback": {scenario(listed, on(history.RollCrashing, 0)), fault.TimedOut, 2},
		"idle pod": {scenario(listed, on(history.Remove, 1), on(history.RollTemplate, 0)), fault.OK, 5},
		"upgrade":  {scenario(listed, on(history.Upgrade, 0)), fault.OK, 5},
		"recover":  {scenario(listed, on(history.PanicSoon, 0), on(history.RecoverImage, 0).after(10*time.Second)), fault.OK, 5},
	})
}
