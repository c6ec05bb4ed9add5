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

	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/configcopy"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

func TestMain(m *testing.M) { os.Exit(kubetest.Main(m)) }

// listedPod creates a pod that loads ConfigMap node, and returns it as the steps see it.
func listedPod(t *testing.T, clients *kube.Clients) (listed *corev1.Pod) {
	t.Helper()
	variablesOf := func(name string) []corev1.EnvFromSource {
		return []corev1.EnvFromSource{{ConfigMapRef: &corev1.ConfigMapEnvSource{LocalObjectReference: corev1.LocalObjectReference{Name: name}}}}
	}
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "validator-0"}, Spec: corev1.PodSpec{Containers: []corev1.Container{
		{Name: "node", Image: "chain", EnvFrom: variablesOf("node")}, {Name: "exporter", Image: "exporter", EnvFrom: variablesOf("exporter")},
	}}}
	_, err := clients.Kube.CoreV1().Pods(clients.Namespace).Create(t.Context(), pod, metav1.CreateOptions{})
	require.NoError(t, err)
	require.NoError(t, workload.EachPod(t.Context(), clients, "", func(pod *corev1.Pod) { listed = pod }))
	require.Equal(t, []string{"node"}, configcopy.Names(listed))
	return listed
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
	earlier := listedPod(t, clients)
	later := earlier.DeepCopy()
	earlier.CreationTimestamp.Time, later.CreationTimestamp.Time = time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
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
