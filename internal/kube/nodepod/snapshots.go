package nodepod

import (
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

const (
	// SnapshotSecret holds the snapshot URLs that the plugin has taken from a command line. Unlike
	// chain.CredentialSecret it has no other settings, so a node can load all of its entries.
	SnapshotSecret = "rollcall-snapshots"
	// SnapshotPrefix begins the names of its entries.
	SnapshotPrefix = chain.CredentialPrefix + "STORED_"
)

// SecretOf returns the Secret with a variable that a snapshot's address refers to.
func SecretOf(variable string) string {
	if strings.HasPrefix(variable, SnapshotPrefix) {
		return SnapshotSecret
	}
	return chain.CredentialSecret
}

// MayHave reports whether a container may have a variable. The contents of an envFrom are unknown,
// except that SnapshotSecret has exactly the variables with SnapshotPrefix.
func MayHave(c corev1.Container, variable string) bool {
	return slices.ContainsFunc(c.Env, func(e corev1.EnvVar) bool { return e.Name == variable }) ||
		slices.ContainsFunc(c.EnvFrom, func(from corev1.EnvFromSource) bool {
			snapshots := from.SecretRef != nil && from.SecretRef.Name == SnapshotSecret && from.Prefix == ""
			return snapshots == (SecretOf(variable) == SnapshotSecret)
		})
}

// Container reads a pod's node container with its variables, which a list of workloads omits.
func Container(ctx context.Context, c *kube.Clients, pod string) (corev1.Container, error) {
	p, err := c.Kube.CoreV1().Pods(c.Namespace).Get(ctx, pod, metav1.GetOptions{})
	return workload.NodeContainer(p), kube.Explain(err, "get", "pods", c.Namespace, pod)
}
