package manifests

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/test/kubetest"
)

// kustomize renders a kustomization that lies below a copy of manifests.
func kustomize(t *testing.T, text string) string {
	t.Helper()
	dir := besideManifests(t, "manifests/ours")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "kustomization.yaml"), []byte(text), 0o600))
	return string(render(t, dir))
}

func TestPodsOnOpenShiftNameNoUser(t *testing.T) {
	t.Parallel()
	const all = "namespace: net\nresources: [../base]\ncomponents: [../components/backup, ../components/cronjob, ../components/watcher"
	plain := kustomize(t, all+"]\n")
	require.Contains(t, plain, "runAsUser: 65532")
	open := kustomize(t, all+", ../components/openshift]\n")
	for _, field := range []string{"runAsUser:", "runAsGroup:", "fsGroup:"} {
		require.NotContains(t, open, field)
	}
	require.Equal(t, strings.Count(plain, "runAsNonRoot: true"), strings.Count(open, "runAsNonRoot: true"), "the rest of the security context stays")
}

// A container that lacks the settings or the authorities would be the one that fails
// behind a proxy.
func TestEveryContainerTakesTheSettingsForAll(t *testing.T) {
	t.Parallel()
	text := kustomize(t, "namespace: net\nresources: [../base]\ncomponents: [../components/backup, ../components/cronjob, ../components/watcher]\n")
	containers := strings.Count(text, "image: rollcall\n") - strings.Count(text, "- print-log\n") // which reads only files
	require.Greater(t, containers, 20)
	require.Equal(t, 2*containers, strings.Count(text, "name: rollcall-settings\n"))
	require.Equal(t, strings.Count(text, "secretName: rollcall-clusters\n"), strings.Count(text, "name: rollcall-ca\n"), "volumes")
	require.Equal(t, strings.Count(text, "mountPath: /etc/rollcall/clusters\n"), strings.Count(text, "mountPath: /etc/rollcall/ca\n"))
}

func TestPrometheusOperatorGetsTheSameRules(t *testing.T) {
	t.Parallel()
	read := func(component, file string) map[string]any {
		return kubetest.ReadManifest(t, root, "manifests", "components", component, file)[0].Object
	}
	require.Equal(t, read("monitoring", "alerts.yaml"), read("prometheus-operator", "rules.yaml")["spec"], "run make generate")
}

// A demo that runs takes the manifests of every later version: of a StatefulSet these fields
// can't be changed. Its pods find their volumes and keys by them, too.
func TestADemoThatRunsCanGoOn(t *testing.T) {
	t.Parallel()
	var set appsv1.StatefulSet
	for document := range strings.SplitSeq(kustomize(t, "namespace: net\ncomponents: [../components/demo]\n"), "\n---\n") {
		if strings.Contains(document, "kind: StatefulSet") {
			require.NoError(t, yaml.UnmarshalStrict([]byte(document), &set))
		}
	}
	labels := map[string]string{"app.kubernetes.io/name": "demo-chain", "app.kubernetes.io/component": "validator", "rollcall.dev/network": "demo"}
	require.Equal(t, "validator", set.Name)
	require.Equal(t, "validator", set.Spec.ServiceName)
	require.Equal(t, appsv1.ParallelPodManagement, set.Spec.PodManagementPolicy)
	require.Equal(t, labels, set.Spec.Selector.MatchLabels)
	require.Len(t, set.Spec.VolumeClaimTemplates, 1)
	claim := set.Spec.VolumeClaimTemplates[0]
	require.Equal(t, "data", claim.Name)
	require.Equal(t, labels, claim.Labels)
	require.Equal(t, []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOncePod}, claim.Spec.AccessModes)
	require.Equal(t, "1Gi", claim.Spec.Resources.Requests.Storage().String())
	require.EqualValues(t, 4, *set.Spec.Replicas, "without it, Kubernetes would take 1")
}
