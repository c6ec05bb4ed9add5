//go:build integration

package configcopy_test

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	applycorev1 "k8s.io/client-go/applyconfigurations/core/v1"

	"github.com/rollcall-dev/rollcall/internal/kube/configcopy"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

func TestMain(m *testing.M) { os.Exit(kubetest.Main(m)) }

// podStartedAt returns a pod that mounts ConfigMap node. No kubelet runs here, so the pod is not stored.
func podStartedAt(at time.Time) *corev1.Pod {
	source := &corev1.ConfigMapVolumeSource{LocalObjectReference: corev1.LocalObjectReference{Name: "node"}}
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{CreationTimestamp: metav1.NewTime(at)},
		Spec: corev1.PodSpec{
			Containers: []corev1.Container{{Name: "node"}},
			Volumes:    []corev1.Volume{{Name: "node", VolumeSource: corev1.VolumeSource{ConfigMap: source}}},
		},
	}
}

func TestARollbackRestoresWhatTheNodesHaveLoaded(t *testing.T) {
	t.Parallel()
	site, ctx := kubetest.NewSite(t), t.Context()
	clients, configMaps := site.Clients(t, "rollcall"), site.Admin().CoreV1().ConfigMaps(site.NS)
	apply := func(data map[string]string) {
		t.Helper()
		_, err := configMaps.Apply(ctx, applycorev1.ConfigMap("node", site.NS).WithData(data), metav1.ApplyOptions{FieldManager: "helm"})
		require.NoError(t, err)
	}
	dataOf := func(name string) map[string]string {
		t.Helper()
		configMap, err := configMaps.Get(ctx, name, metav1.GetOptions{})
		require.NoError(t, err)
		return configMap.Data
	}
	changedFor := func(pod *corev1.Pod) []string {
		t.Helper()
		names, err := configcopy.Changed(ctx, clients, pod)
		require.NoError(t, err)
		return names
	}
	earlier, later := podStartedAt(time.Now().Add(-time.Hour)), podStartedAt(time.Now().Add(time.Hour))
	good, bad := map[string]string{"flags": "--pruning", "old": "x"}, map[string]string{"flags": "--prunning", "new": "y"}

	apply(good)
	require.Empty(t, changedFor(earlier), "without a copy, nothing can be restored")
	require.NoError(t, configcopy.Record(ctx, clients, []*corev1.Pod{later}, time.Time{}))

	apply(bad)
	require.NoError(t, configcopy.Record(ctx, clients, []*corev1.Pod{earlier, later}, time.Time{}))
	require.Equal(t, good, dataOf(configcopy.WorkingName("node")), "one node has not loaded the edit")
	require.Equal(t, []string{"node"}, changedFor(earlier))
	require.Empty(t, changedFor(later), "this node has worked with the edit")

	for range 2 { // a resumed rollback repeats the call
		require.NoError(t, configcopy.Restore(ctx, clients, "node"))
		require.Equal(t, good, dataOf("node"))
		require.Equal(t, bad, dataOf(configcopy.RejectedName("node")))
	}

	apply(map[string]string{"flags": "--pruning=nothing"}) // without a conflict
	require.NoError(t, configcopy.Record(ctx, clients, []*corev1.Pod{later}, time.Time{}))
	require.Equal(t, dataOf("node"), dataOf(configcopy.WorkingName("node")))
}
