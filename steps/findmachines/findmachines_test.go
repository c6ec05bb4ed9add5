package findmachines

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// templates answers with the image that each validator's workload has.
type templates struct {
	workload.Workloads
	images map[int]string
}

func (t templates) TemplateImage(_ context.Context, o int) (string, error) { return t.images[o], nil }

func TestEachMachineTriesEachImageOnce(t *testing.T) {
	t.Parallel()
	reserved := corev1.Toleration{Key: "validators", Operator: corev1.TolerationOpExists}
	seconds := int64(300)
	unreachable := corev1.Toleration{Key: corev1.TaintNodeUnreachable, Operator: corev1.TolerationOpExists, TolerationSeconds: &seconds}
	registry := corev1.LocalObjectReference{Name: "registry"}
	on := func(nodeName string) corev1.PodSpec {
		again := seconds // each pod has a copy of its own
		also := unreachable
		also.TolerationSeconds = &again
		return corev1.PodSpec{NodeName: nodeName, Tolerations: []corev1.Toleration{reserved, also}, ImagePullSecrets: []corev1.LocalObjectReference{registry}}
	}
	pods := map[int]corev1.PodSpec{0: on("a"), 1: on("b"), 2: on("a"), 3: on("")}
	w := templates{images: map[int]string{0: "chain:v2", 1: "chain:v2", 2: "chain:v2-debug"}}
	for name, c := range map[string]struct {
		image string
		want  []trialNode
	}{
		"a new image":                   {"chain:v3", []trialNode{{"a", "chain:v3", "c"}, {"b", "chain:v3", "c"}}},
		"those that the templates have": {"", []trialNode{{"a", "chain:v2", "c"}, {"b", "chain:v2", "c"}, {"a", "chain:v2-debug", "c"}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got, err := planImageTrials(t.Context(), w, pods, c.image, "c")
			require.NoError(t, err)
			require.Equal(t, c.want, got.KubernetesNodes)
			require.Equal(t, podSettings{append(slices.Clone(alwaysTolerated), reserved, unreachable), []corev1.LocalObjectReference{registry}}, got.PodSettings)
		})
	}
}

func TestATrialHasASecondNode(t *testing.T) {
	t.Parallel()
	two := map[int]corev1.PodSpec{0: {NodeName: "a"}, 1: {}, 2: {NodeName: "b"}}
	require.Equal(t, "c", fallbackNode("a", "c", two), "the node of this step")
	require.Equal(t, "b", fallbackNode("a", "a", two), "the node of another validator")
	require.Equal(t, "b", fallbackNode("a", "", two), "the node of this step is unknown")
	require.Equal(t, "a", fallbackNode("a", "a", map[int]corev1.PodSpec{0: {NodeName: "a"}}), "no other node is known")
}

func TestATagInAnImageDoesNotReachArgo(t *testing.T) {
	t.Parallel()
	_, err := planImageTrials(t.Context(), templates{}, map[int]corev1.PodSpec{0: {NodeName: "a"}}, "chain:{{workflow.uid}}", "a")
	require.ErrorContains(t, err, "not a valid image name")
}
