package census

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

// wasImmutable reports whether a Secret is immutable, or was recreated from the manifest of an immutable Secret. Old
// Rollcall releases made every key Secret immutable. Only those releases set both of the labels below, so the labels
// identify such a manifest.
func wasImmutable(secret *corev1.Secret) bool {
	return ptr.Deref(secret.Immutable, false) ||
		secret.Labels["app.kubernetes.io/part-of"] == "rollcall" && secret.Labels["app.kubernetes.io/component"] == "validator-keys"
}
