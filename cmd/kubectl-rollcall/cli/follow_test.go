package cli

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
)

func TestATrialOnTheFallbackNodeIsAWarning(t *testing.T) {
	t.Parallel()
	pod := corev1.PodSpec{Affinity: &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{
		PreferredDuringSchedulingIgnoredDuringExecution: []corev1.PreferredSchedulingTerm{{
			Preference: corev1.NodeSelectorTerm{MatchFields: []corev1.NodeSelectorRequirement{{Key: "metadata.name", Values: []string{"a"}}}},
		}},
	}}}
	for node, warns := range map[string]bool{"a": false, "b": true} {
		var out bytes.Buffer
		pod.NodeName = node
		printTrial(newProgress(&out, &out), "chain:v2", pod)
		require.Contains(t, out.String(), "chain:v2 runs on Kubernetes node "+node)
		require.Equal(t, warns, strings.Contains(out.String(), "node a did not accept the trial pod"), out.String())
	}
}
