package plan_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestTheDirectionOfAnUnfinishedHaltHeight(t *testing.T) {
	t.Parallel()
	const height = 1000 // a restart takes 15 blocks
	all := roster.Ordinals{0, 1, 2, 3, 4}
	for name, c := range map[string]struct {
		having    int
		left      int64
		abandoned bool
		restarts  roster.Ordinals
	}{
		"time for every restart":            {having: 2, left: 75, restarts: all[2:]},
		"time only for the way back":        {having: 2, left: 74, abandoned: true, restarts: all[:2]},
		"late, and the way back is shorter": {having: 2, left: 10, abandoned: true, restarts: all[:2]},
		"late, and the way on is shorter":   {having: 4, left: 59, restarts: all[4:]},
		"too near from the start":           {left: 74, abandoned: true},
		"complete":                          {having: 5, left: 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := &v1alpha1.ValidatorNetwork{}
			n.Spec.Upgrades = []v1alpha1.UpgradeSpec{plan.HaltHeightUpgradeSpec(height, "chain:v2")}
			facts := &census.Census{Height: height - c.left, BlockInterval: time.Second, NodeStates: &workload.NodeStates{ByOrdinal: map[int]workload.NodeState{}}}
			for _, o := range all {
				var node corev1.Container
				if o < c.having {
					node.Env = []corev1.EnvVar{{Name: nodeapi.HaltHeightVariable, Value: fmt.Sprint(height)}}
				}
				facts.NodeStates.ByOrdinal[o] = workload.NodeState{ExpectsPod: true, Pod: &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{node}}}}
			}
			h := plan.PendingHaltHeight(n, facts, all)
			require.Equal(t, c.restarts, h.PodsToRestart)
			require.Equal(t, c.abandoned, h.Height == 0)
			require.Equal(t, c.abandoned, h.CheckNotTooLate(n, facts) != nil)
		})
	}
}

func TestWhichTemplatesHaveAnotherHaltHeight(t *testing.T) {
	t.Parallel()
	n := &v1alpha1.ValidatorNetwork{}
	n.Spec.Upgrades = []v1alpha1.UpgradeSpec{plan.HaltHeightUpgradeSpec(1000, "chain:v3")}
	n.Status.Upgrades = []v1alpha1.UpgradeStatus{{Name: "started", Height: 50}}
	facts := &census.Census{Height: 100, NodeStates: &workload.NodeStates{ByOrdinal: map[int]workload.NodeState{
		0: {TemplateImage: "chain:v2"},
		1: {TemplateImage: "chain:v2", HaltHeight: 1000},
		2: {TemplateImage: "chain:v2", HaltHeight: 900},
		3: {TemplateImage: "chain:v2", HaltHeight: 50}, // it leaves with the started upgrade
		4: {TemplateImage: "chain:v2", HaltHeight: 49}, // likewise, if the nodes halted late
		5: {},                                          // no StatefulSet
	}}}
	require.Equal(t, roster.Ordinals{0, 2}, plan.PendingHaltHeight(n, facts, roster.Ordinals{0, 1, 2, 3, 4, 5}).TemplatesToEdit)
}

func TestOnlyASigningPodProvesAnUpgradeAtAHaltHeight(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		facts            facts
		upgraded         roster.Ordinals
		recorded, missed bool
	}{
		"no pod has the image":             {facts: running(4), missed: true},
		"its only pod has stopped signing": {facts: running(4).silent(3), upgraded: roster.Ordinals{3}, missed: true},
		"its only pod is jailed":           {facts: running(3).add(3, chain.Jailed), upgraded: roster.Ordinals{3}, missed: true},
		"its only pod is a spare":          {facts: running(3).spares(1), upgraded: roster.Ordinals{3}, missed: true},
		"a user has upgraded the pods":     {facts: running(4).silent(0), upgraded: roster.Ordinals{0, 1, 2, 3}},
		"the upgrade is recorded":          {facts: running(4).silent(3), upgraded: roster.Ordinals{3}, recorded: true},
	} {
		n := network()
		n.Spec.Upgrades = []v1alpha1.UpgradeSpec{plan.HaltHeightUpgradeSpec(50, "v2")}
		if c.recorded {
			n.Status.Upgrades = []v1alpha1.UpgradeStatus{{Name: "later", Height: 60}}
		}
		for _, o := range c.upgraded {
			c.facts.Get(o).Pod = unitWith("v2", "b").Pod
		}
		assert.Equal(t, c.missed, plan.MissedHaltHeight(n, c.facts.Census) != nil, name)
	}
}
