//go:build e2e

package e2e

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// Flux deploys the validator in d, which has no rollcall-node. It moves to c, and its old manifests are applied again.
func clustersReturnedKey(t *testing.T, s *clustersSite) {
	const moving = 3
	source, name := s.in["d"], adoptedName(moving)
	stored := source.secret(t, moving)
	withKey := &corev1.Secret{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"}, ObjectMeta: metav1.ObjectMeta{Name: stored.Name}, Data: stored.Data}
	keyless, set := withKey.DeepCopy(), withoutGuard(t, source, name)
	keyless.Data[publicEntry] = parseKey(t, stored.Data[privateEntry]).Public
	delete(keyless.Data, privateEntry)
	flux := func(objects ...any) {
		list, err := json.Marshal(map[string]any{"apiVersion": "v1", "kind": "List", "items": objects})
		require.NoError(t, err)
		execute(t, string(list), "kubectl", "--context=d", "-n", s.namespace, "apply", "--server-side", "--force-conflicts", "--field-manager=kustomize-controller", "-f", "-")
	}
	flux(withKey, set)
	s.kubectl(t, "--context=d", "delete", "pod", name+"-0")
	s.installDestination(t, moving, "c", stored.Data)
	s.awaitReady(t)

	source.editKeys(t, moving, func(d map[string][]byte) {
		clear(d)
		maps.Copy(d, keyless.Data)
	})
	refused := s.submit(t, "handover", name, "--to", "c", "--dry-run")
	// The case continues after a failure, to show what the returned key does to the chain.
	assert.Equal(t, fault.Refused, s.exitCode(t, refused), "the move after a manual edit")
	assert.Contains(t, refused.output.String(), "Flux would restore the private key")
	t.Log(refused.output.String())
	flux(keyless, set)
	s.moveKey(t, moving, "c", stored.Data)
	s.awaitReady(t)

	flux(withKey, set)
	scheduled := false
	s.until(t, "the report of the key, and the stop of the source", func() bool {
		pod := source.findPod(t, moving)
		scheduled = scheduled || pod != nil && pod.Spec.NodeName != ""
		return pod == nil && meta.FindStatusCondition(s.resource(t).Status.Conditions, v1alpha1.ConditionReady).Reason == v1alpha1.ReasonKeyReturned
	})
	require.False(t, scheduled, "whether a pod of the source was scheduled")
	s.until(t, "the watcher's metric", func() bool {
		return slices.ContainsFunc(s.in["a"].listPods(t, ""), func(p corev1.Pod) bool {
			if !strings.HasPrefix(p.Name, "rollcall-watch-") {
				return false
			}
			metrics, err := s.in["a"].node(p.Name)(t.Context(), "8080", "metrics", nil)
			return err == nil && strings.Contains(string(metrics), "rollcall_key_returned 1\n")
		})
	})
	doctor := s.submit(t, "doctor")
	require.NotEqual(t, fault.OK, s.exitCode(t, doctor))
	require.Regexp(t, "moved keys +failed", doctor.output.String())
	t.Log(doctor.output.String())
	flux(keyless)
}

// withoutGuard returns the manifest of a StatefulSet that starts the daemon directly, with the settings on its volume.
func withoutGuard(t *testing.T, in *network, name string) *appsv1.StatefulSet {
	t.Helper()
	live, err := in.kube.AppsV1().StatefulSets(in.namespace).Get(t.Context(), name, metav1.GetOptions{})
	require.NoError(t, err)
	node := &live.Spec.Template.Spec.Containers[0]
	node.Command = []string{"/usr/bin/demo-chain", "start", "--home=/data", "--p2p.external-address=$(POD_IP):26656"}
	node.VolumeMounts = append(node.VolumeMounts, corev1.VolumeMount{Name: "secrets", MountPath: "/tmp/keys", ReadOnly: true})
	node.ReadinessProbe.HTTPGet = &corev1.HTTPGetAction{Path: "/health", Port: intstr.FromInt32(26657)}
	return &appsv1.StatefulSet{TypeMeta: metav1.TypeMeta{APIVersion: "apps/v1", Kind: "StatefulSet"}, ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: live.Spec}
}
