package workload

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
)

func TestAHaltHeightLeavesNoVariableBehind(t *testing.T) {
	t.Parallel()
	own := corev1.EnvVar{Name: "ORACLE_HALT_HEIGHT", Value: "7"}
	node := corev1.Container{Env: []corev1.EnvVar{own}}
	for _, p := range []Update{
		{HaltHeight: new(int64(90))},
		{HaltHeight: new(int64(90)), HaltVariable: "GAIA_HALT_HEIGHT"},
		{HaltHeight: new(int64(90)), HaltVariable: "GAIAD_HALT_HEIGHT"},
		{HaltHeight: new(int64(95)), HaltVariable: "GAIAD_HALT_HEIGHT"},
		{HaltHeight: new(int64(0))},
	} {
		require.True(t, p.changesHaltHeight(node))
		before, err := json.Marshal(node)
		require.NoError(t, err)
		patch, err := json.Marshal(map[string]any{"env": haltPatch(node, p)})
		require.NoError(t, err)
		after, err := strategicpatch.StrategicMergePatch(before, patch, node)
		require.NoError(t, err)
		node = corev1.Container{}
		require.NoError(t, json.Unmarshal(after, &node))
		require.ElementsMatch(t, append(p.haltVariables(), own), node.Env)
		listed := trimPodSpec(&corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{node}}})
		require.False(t, p.changesHaltHeight(listed.Containers[0]))
	}
}
