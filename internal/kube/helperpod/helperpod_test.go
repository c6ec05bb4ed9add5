package helperpod

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestSettingsAddToAPodAndKeepItsLabels(t *testing.T) {
	t.Parallel()
	s, err := Parse(`{"labels": {"team": "a", "own": "no"}, "annotations": {"mesh": "on"}, "resyncResources": {"limits": {"memory": "2Gi"}}}`)
	require.NoError(t, err)
	template := corev1.PodTemplateSpec{
		ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"own": "yes"}, Annotations: map[string]string{"mesh": "off"}},
		Spec:       corev1.PodSpec{Containers: []corev1.Container{{}}},
	}
	pull := &corev1.Pod{Spec: *template.Spec.DeepCopy()}
	s.ApplyToResyncPod(&template)
	require.Equal(t, map[string]string{"team": "a", "own": "yes"}, template.Labels)
	require.Equal(t, map[string]string{"mesh": "on"}, template.Annotations)
	require.Equal(t, "2Gi", template.Spec.Containers[0].Resources.Limits.Memory().String())
	s.ApplyToPullPod(pull)
	require.Equal(t, "a", pull.Labels["team"])
	require.Empty(t, pull.Spec.Containers[0].Resources)

	_, err = Parse(`{"tags": {}}`)
	require.ErrorContains(t, err, `ROLLCALL_HELPER_PODS is invalid: json: unknown field "tags"`)
}
