package census

import (
	"context"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// CheckSecretNotCached returns a fault.Refused error if a validator's next pod could get an earlier version of its
// key Secret from the kubelet's cache. It is called before a key change. The ordinal is the validator's number in the
// network.
//
// A kubelet stops watching a Secret once the Secret is immutable. It then serves its cached copy until no pod on the
// Kubernetes node references that name (see pkg/kubelet/util/manager/watch_based_manager.go). Deleting and recreating
// the Secret does not refresh the copy.
//
// Suppose that a user has deleted the immutable Secret of validator-2, and has created a mutable Secret of the same
// name with a new key. The kubelet may still serve the old key, but nothing in the new Secret shows that. The function
// therefore also checks the other validators' Secrets in the same pod template. If one of them is immutable, the
// deleted Secret probably was too.
func (col *Collector) CheckSecretNotCached(ctx context.Context, ordinal int) error {
	if guardswitch.DisabledByTest("stale-key") { // only a test can turn this safety check off
		return nil
	}
	namespace, keySecret, setName := col.Clients.Namespace, SecretName(col.Network, ordinal), col.Layout.StatefulSetName(ordinal)
	statefulSet, err := col.ClientsOf(ordinal).Kube.AppsV1().StatefulSets(namespace).Get(ctx, setName, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return kube.WrapAPIError(err, "get", "statefulsets", namespace, setName)
	}
	mounted := workload.SecretsOf(statefulSet.Spec.Template.Spec)
	// The kubelet drops its copy when the last pod that mounts the Secret is deleted, so only a shared Secret is at risk.
	severalPodsMountSecret := workload.Replicas(statefulSet) > 1
	if col.Layout.HasNamedValidators() { // each validator has its own workload
		severalPodsMountSecret = len(col.Network.Spec.Workload.Names) > 1 && SecretName(col.Network, 0) == SecretName(col.Network, 1)
	}
	if !severalPodsMountSecret || !slices.Contains(mounted, keySecret) {
		return nil
	}
	candidates := []string{keySecret}
	for _, entry := range col.Network.Status.Roster {
		if name := SecretName(col.Network, int(entry.Ordinal)); slices.Contains(mounted, name) && !slices.Contains(candidates, name) {
			candidates = append(candidates, name)
		}
	}
	for _, name := range candidates {
		secret, err := col.ClientsOf(ordinal).Kube.CoreV1().Secrets(namespace).Get(ctx, name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return kube.WrapAPIError(err, "get", "secrets", namespace, name)
		}
		if wasImmutable(secret) {
			return fault.New(fault.Refused, "the next pod of %s could get its previous key: several pods mount Secret %s, Secret %s is or was immutable, and a kubelet never refreshes its copy of an immutable Secret",
				col.Layout.DisplayName(ordinal), keySecret, name).
				WithAdvice("%s: copy the data of every validator's Secret, with the key that its node runs now, to a mutable Secret with a new name; use the new names in StatefulSet %s and spec.keys.secret; run %s and %s; then change the key and run this command again",
					remedy.MigrateSecrets.WithText("migrate first"), setName, remedy.ApplyRBAC(), remedy.RollOutdated())
		}
	}
	return col.checkPodMountsSecret(ctx, ordinal, keySecret)
}

// checkPodMountsSecret returns an error if the running pod does not mount the key Secret. The pod then has an older
// revision of the pod template, from before the Secret got its current name, and a restart would keep that revision.
func (col *Collector) checkPodMountsSecret(ctx context.Context, ordinal int, secret string) error {
	namespace, podName := col.Clients.Namespace, col.Layout.PodName(ordinal)
	pod, err := col.ClientsOf(ordinal).Kube.CoreV1().Pods(namespace).Get(ctx, podName, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return kube.WrapAPIError(err, "get", "pods", namespace, podName)
	}
	// A pod without any Secret gets its key by other means.
	if mounted := workload.SecretsOf(pod.Spec); len(mounted) == 0 || slices.Contains(mounted, secret) {
		return nil
	}
	return fault.New(fault.Refused, "the next pod of %s could get its previous key: pod %s has an older revision, which does not mount Secret %s",
		col.Layout.DisplayName(ordinal), podName, secret).
		WithAdvice("with the key that the node runs now in that Secret, run %s; then change the key and run this command again", remedy.Roll())
}
