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

// RemovedAnnotation is set on a Secret, with a validator's name as its value. With it, a user confirms that no
// deployment tool still has that validator's private key. Field managers cannot show this if the tool had nothing
// to change, or was uninstalled.
const RemovedAnnotation = "rollcall.dev/key-removed-at-origin"

// RefuseRestorable returns a fault.Refused if a validator's private key was removed from its Secret, but not by
// the tool that deploys that Secret.
func RefuseRestorable(n *v1alpha1.ValidatorNetwork, ordinal int, s *corev1.Secret) error {
	order, tool := roster.OrderOf(n), fieldmanager.Deployer(s)
	private, public := order.ConsensusEntry(ordinal), order.Expand(n.Spec.Keys.PublicEntry, ordinal)
	// A removed entry has no field manager, so the entry that replaces it shows who made the change.
	atOrigin := fieldmanager.Deployed(s, public) && !fieldmanager.Deployed(s, private)
	if _, otherKey := s.Data[private]; otherKey {
		atOrigin = fieldmanager.Wrote(s, private)
	}
	if tool == "" || atOrigin || s.Annotations[RemovedAnnotation] == order.Name(ordinal) {
		return nil
	}
	confirm := remedy.Kubectl("annotate --overwrite secret %s %s=%s",
		s.Name, RemovedAnnotation, order.Name(ordinal)).In(s.Namespace).InCluster(order.Cluster(ordinal))
	return fault.New(fault.Refused, "%s would restore the private key of %s, which could then double-sign", tool, order.Title(ordinal)).
		Because("Secret %s%s was changed manually, and not by the tool that deploys it", s.Name, kube.InCluster(order.Cluster(ordinal))).
		Hint("replace %s with %s in the Secret's origin (Git, Helm values or a secret store), deploy that, and %s; if the origin no longer has the key, confirm that: %s",
			private, public, remedy.CommandAgain, confirm)
}
