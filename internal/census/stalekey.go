package census

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// RefuseStaleKey returns a fault.Refused error if the validator's next pod could get an earlier
// version of its Secret.
//
// A kubelet stops watching a Secret once it is immutable, and serves its copy until no pod on
// the Kubernetes node references the name (pkg/kubelet/util/manager/watch_based_manager.go).
// Deleting and recreating the Secret does not refresh that copy. A recreated Secret may not show
// that it was immutable, so the other validators' Secrets in the same pod count as evidence.
func (t *Taker) RefuseStaleKey(ctx context.Context, ordinal int) error {
	if control.Disabled("stale-key") {
		return nil
	}
	ns, own, setName := t.Clients.Namespace, SecretName(t.Network, ordinal), t.Order.StatefulSet(ordinal)
	set, err := t.ClientsOf(ordinal).Kube.AppsV1().StatefulSets(ns).Get(ctx, setName, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return kube.Explain(err, "get", "statefulsets", ns, setName)
	}
	mounted := workload.SecretsOf(set.Spec.Template.Spec)
	shared := workload.Replicas(set) > 1
	if t.Order.Named() {
		shared = len(t.Network.Spec.Workload.Names) > 1 && SecretName(t.Network, 0) == SecretName(t.Network, 1)
	}
	if !shared || !slices.Contains(mounted, own) {
		return nil
	}
	candidates := []string{own}
	for _, e := range t.Network.Status.Roster {
		if name := SecretName(t.Network, int(e.Ordinal)); slices.Contains(mounted, name) && !slices.Contains(candidates, name) {
			candidates = append(candidates, name)
		}
	}
	for _, name := range candidates {
		s, err := t.ClientsOf(ordinal).Kube.CoreV1().Secrets(ns).Get(ctx, name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return kube.Explain(err, "get", "secrets", ns, name)
		}
		if wasImmutable(s) {
			return fault.New(fault.Refused, "the next pod of %s could get its previous key: several pods mount Secret %s, Secret %s is or was immutable, and a kubelet never refreshes its copy of an immutable Secret",
				t.Order.Title(ordinal), own, name).
				Hint("%s: copy the data of every validator's Secret, with the key that its node runs now, to a mutable Secret with a new name; use the new names in StatefulSet %s and spec.keys.secret; run %s and %s; then change the key and run this command again",
					remedy.MigrateSecrets.As("migrate first"), setName, remedy.ApplyRBAC(), remedy.Roll())
		}
	}
	return t.refuseUnmounted(ctx, ordinal, own)
}

// refuseUnmounted returns an error if the pod does not mount the Secret, because its revision is older than the
// Secret's name. A restart would keep that revision.
func (t *Taker) refuseUnmounted(ctx context.Context, ordinal int, secret string) error {
	ns, name := t.Clients.Namespace, t.Order.Pod(ordinal)
	pod, err := t.ClientsOf(ordinal).Kube.CoreV1().Pods(ns).Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return kube.Explain(err, "get", "pods", ns, name)
	}
	// A pod without any Secret gets its key by other means.
	if mounted := workload.SecretsOf(pod.Spec); len(mounted) == 0 || slices.Contains(mounted, secret) {
		return nil
	}
	return fault.New(fault.Refused, "the next pod of %s could get its previous key: pod %s has an older revision, which does not mount Secret %s",
		t.Order.Title(ordinal), name, secret).
		Hint("with the key that the node runs now in that Secret, run %s; then change the key and run this command again", remedy.Roll())
}

// wasImmutable reports whether a Secret is immutable, or was recreated from the manifest of an
// immutable Secret. Only releases that made every Secret immutable set both labels.
func wasImmutable(s *corev1.Secret) bool {
	return ptr.Deref(s.Immutable, false) ||
		s.Labels["app.kubernetes.io/part-of"] == "rollcall" && s.Labels["app.kubernetes.io/component"] == "validator-keys"
}
