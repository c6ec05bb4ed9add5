//go:build integration

package census_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/test/kubetest"
)

func TestAKeyChangeIsRefusedWhereAKubeletMayServeAStaleSecret(t *testing.T) {
	t.Parallel()
	cp := kubetest.Start(t)
	mounting := func(names ...string) []corev1.Volume {
		projected := &corev1.ProjectedVolumeSource{}
		for _, name := range names {
			projected.Sources = append(projected.Sources, corev1.VolumeProjection{Secret: &corev1.SecretProjection{LocalObjectReference: corev1.LocalObjectReference{Name: name}}})
		}
		return []corev1.Volume{{Name: "secrets", VolumeSource: corev1.VolumeSource{Projected: projected}}}
	}
	immutable := corev1.Secret{Immutable: new(true)}
	recreated := corev1.Secret{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"app.kubernetes.io/part-of": "rollcall", "app.kubernetes.io/component": "validator-keys"}}}
	for name, scene := range map[string]struct {
		replicas     int32
		own, sibling corev1.Secret
		podMounts    string
		want         string
	}{
		"mutable Secrets are accepted":            {replicas: 2, podMounts: "validator-0-keys"},
		"an only pod releases the kubelet's copy": {replicas: 1, own: immutable, sibling: immutable},
		"an immutable Secret is refused":          {replicas: 2, own: immutable, want: "Secret validator-0-keys is or was immutable"},
		"an immutable sibling is evidence":        {replicas: 2, sibling: immutable, want: "Secret validator-1-keys is or was immutable"},
		"a recreated Secret keeps its labels":     {replicas: 2, own: recreated, want: "Secret validator-0-keys is or was immutable"},
		"the migration needs its roll":            {replicas: 2, podMounts: "previous-name", want: "has an older revision, which does not mount Secret validator-0-keys"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			site := cp.NewSite(t)
			scene.own.Name, scene.sibling.Name = "validator-0-keys", "validator-1-keys"
			for _, s := range []*corev1.Secret{&scene.own, &scene.sibling} {
				_, err := site.Admin().CoreV1().Secrets(site.NS).Create(t.Context(), s, metav1.CreateOptions{})
				require.NoError(t, err)
			}
			if scene.podMounts != "" {
				_, err := site.Admin().CoreV1().Pods(site.NS).Create(t.Context(), &corev1.Pod{
					ObjectMeta: metav1.ObjectMeta{Name: "validator-0"},
					Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "node", Image: "none"}}, Volumes: mounting(scene.podMounts)},
				}, metav1.CreateOptions{})
				require.NoError(t, err)
			}
			// After the pod, or the StatefulSet controller may create that first.
			site.CreateStatefulSet(t, "validator", scene.replicas, map[string]string{"app": "validator"}, func(s *appsv1.StatefulSetSpec) {
				s.Template.Spec.Volumes = mounting("validator-0-keys", "validator-1-keys", "validator-2-keys")
			})
			n := &v1alpha1.ValidatorNetwork{}
			n.Spec.Workload.StatefulSet, n.Spec.Keys.Secret = "validator", "{pod}-keys"
			n.Status.Roster = []v1alpha1.RosterEntry{{Ordinal: 0}, {Ordinal: 1}, {Ordinal: 2}}
			taker := census.Collector{Clients: site.Clients(t, "test"), Network: n, Layout: roster.LayoutOf(n)}
			err := taker.CheckSecretNotCached(t.Context(), 0)
			if scene.want == "" {
				require.NoError(t, err)
				return
			}
			require.Equal(t, fault.Refused, fault.CodeOf(err))
			require.ErrorContains(t, err, scene.want)
		})
	}
}
