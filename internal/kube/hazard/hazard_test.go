package hazard

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"
)

func parse[T any](t *testing.T, text string) *T {
	t.Helper()
	o := new(T)
	require.NoError(t, yaml.UnmarshalStrict([]byte(text), o))
	return o
}

func TestAStrategyIsAHazardIfItRestartsAnyPod(t *testing.T) {
	t.Parallel()
	for spec, want := range map[string]bool{
		"{}": true,
		"{replicas: 4, updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 3}}}":    true,
		"{replicas: 0, updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}}":    true,
		"{replicas: 4, updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1000}}}": false,
		"{replicas: 4, updateStrategy: {type: OnDelete}}":                                        false,
	} {
		_, found := FindUnpausedRollout(parse[appsv1.StatefulSet](t, "spec: "+spec))
		require.Equal(t, want, found, spec)
	}
}

func TestClaimsThatAnUninstallDeletes(t *testing.T) {
	t.Parallel()
	const kept = "annotations: {meta.helm.sh/release-name: bob, helm.sh/resource-policy: keep}, " +
		"managedFields: [{fieldsV1: {'f:metadata': {'f:annotations': {'f:helm.sh/resource-policy': {}}}}, manager: "
	for name, c := range map[string]struct{ metadata, whenDeleted, fix string }{
		"retained":             {"", "Retain", ""},
		"retention policy":     {"", "Delete", "patch statefulset bob"},
		"operator":             {"ownerReferences: [{kind: ChainNode, name: bob}]", "Retain", "patch persistentvolume pv-1"},
		"Helm":                 {"annotations: {meta.helm.sh/release-name: bob}", "Retain", "patch persistentvolume pv-1"},
		"kept by the chart":    {kept + "helm}]", "Retain", ""},
		"annotated by kubectl": {kept + "kubectl-annotate}]", "Retain", "patch persistentvolume pv-1"},
		"Argo CD":              {"annotations: {argocd.argoproj.io/tracking-id: x, argocd.argoproj.io/sync-options: A=b}", "Retain", "sync-options=A=b,Delete=false"},
		"kept from Argo CD":    {"annotations: {argocd.argoproj.io/tracking-id: x, argocd.argoproj.io/sync-options: Delete=false}", "Retain", ""},
		"Flux":                 {"labels: {kustomize.toolkit.fluxcd.io/name: x}", "Retain", "prune=disabled"},
	} {
		set := parse[appsv1.StatefulSet](t, "{metadata: {name: bob}, spec: {volumeClaimTemplates: [{metadata: {name: data}}], "+
			"persistentVolumeClaimRetentionPolicy: {whenDeleted: "+c.whenDeleted+"}}}")
		f, found := FindVolumeDeletionRisk(parse[corev1.PersistentVolumeClaim](t, "{spec: {volumeName: pv-1}, metadata: {name: data-bob-0, "+c.metadata+"}}"), set)
		require.Equal(t, c.fix != "", found, name)
		require.Contains(t, f.Advice.String(), c.fix, name)
	}
}
