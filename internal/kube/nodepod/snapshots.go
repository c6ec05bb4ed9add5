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

// The URL of a snapshot archive may contain credentials. Rollcall therefore keeps such a URL in a Secret, and refers to
// it by the name of an environment variable.

const (
	// SnapshotSecret holds the snapshot URLs that the kubectl plugin has taken from a command line. Unlike
	// chain.CredentialSecret it holds nothing else, so a chain node can safely load all of its entries.
	SnapshotSecret = "rollcall-snapshots"
	// SnapshotPrefix begins the names of the entries of SnapshotSecret.
	SnapshotPrefix = chain.CredentialPrefix + "STORED_"
)

// SecretForEnvVar returns the name of the Secret that holds the given environment variable of a snapshot URL.
func SecretForEnvVar(variable string) string {
	if strings.HasPrefix(variable, SnapshotPrefix) {
		return SnapshotSecret
	}
	return chain.CredentialSecret
}

// MightHaveEnvVar reports whether a container might have an environment variable. It does not read the contents of
// envFrom sources, and instead makes two assumptions:
//   - SnapshotSecret supplies exactly the variables that begin with SnapshotPrefix.
//   - Any other source might supply any variable without that prefix.
func MightHaveEnvVar(container corev1.Container, variable string) bool {
	return slices.ContainsFunc(container.Env, func(e corev1.EnvVar) bool { return e.Name == variable }) ||
		slices.ContainsFunc(container.EnvFrom, func(from corev1.EnvFromSource) bool {
			isSnapshotSecret := from.SecretRef != nil && from.SecretRef.Name == SnapshotSecret && from.Prefix == ""
			return isSnapshotSecret == (SecretForEnvVar(variable) == SnapshotSecret)
		})
}

// ReadNodeContainer reads a pod, and returns its chain node's container. Unlike the pods that package workload lists,
// the result includes all environment variables.
func ReadNodeContainer(ctx context.Context, clients *kube.Clients, pod string) (corev1.Container, error) {
	p, err := clients.Kube.CoreV1().Pods(clients.Namespace).Get(ctx, pod, metav1.GetOptions{})
	return workload.NodeContainer(p), kube.WrapAPIError(err, "get", "pods", clients.Namespace, pod)
}
