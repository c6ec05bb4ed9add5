package keycopy

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/fieldmanager"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file checks that a private key was removed at the origin of its Secret, such as Git, Helm values or a secret
// store. If the key was removed only in the cluster, the deployment tool would restore it, and the validator could
// double-sign.

// RemovedAnnotation is set on a Secret, with a validator's name as its value. With it, a user confirms that no
// deployment tool still has that validator's private key. The annotation is needed when the Secret's managedFields
// cannot show the removal, because the tool had nothing to change, or was uninstalled.
const RemovedAnnotation = "rollcall.dev/key-removed-at-origin"

// CheckKeyRemovedAtOrigin returns a fault.Refused error if a validator's private key was removed from its Secret, but
// not by the tool that deploys that Secret.
func CheckKeyRemovedAtOrigin(vnet *v1alpha1.ValidatorNetwork, ordinal int, secret *corev1.Secret) error {
	layout, tool := roster.LayoutOf(vnet), fieldmanager.SecretDeployer(secret)
	privateEntry, publicEntry := layout.ConsensusKeyEntry(ordinal), layout.ExpandPlaceholders(vnet.Spec.Keys.PublicEntry, ordinal)
	// managedFields do not record who has removed a data key, but they do record who has added one. A user who removes
	// the private key adds the public key in its place. So if the deployment tool has written the public key, and not
	// the private key, the change was made at the origin.
	removedAtOrigin := fieldmanager.DeployerSourceHasEntry(secret, publicEntry) && !fieldmanager.DeployerSourceHasEntry(secret, privateEntry)
	if _, holdsOtherKey := secret.Data[privateEntry]; holdsOtherKey {
		// The private key was not deleted, but overwritten with a different key. That change comes from the origin only
		// if the deployment tool has written the new value.
		removedAtOrigin = fieldmanager.DeployerWroteEntry(secret, privateEntry)
	}
	if tool == "" || removedAtOrigin || secret.Annotations[RemovedAnnotation] == layout.Name(ordinal) {
		return nil
	}
	confirmCommand := remedy.Kubectl("annotate --overwrite secret %s %s=%s",
		secret.Name, RemovedAnnotation, layout.Name(ordinal)).InNamespace(secret.Namespace).InCluster(layout.Cluster(ordinal))
	return fault.New(fault.Refused, "%s would restore the private key of %s, which could then double-sign", tool, layout.DisplayName(ordinal)).
		Because("Secret %s%s was changed manually, and not by the tool that deploys it", secret.Name, kube.ClusterSuffix(layout.Cluster(ordinal))).
		WithAdvice("replace %s with %s in the Secret's origin (Git, Helm values or a secret store), deploy that, and %s; if the origin no longer has the key, confirm that: %s",
			privateEntry, publicEntry, remedy.RunCommandAgain, confirmCommand)
}
