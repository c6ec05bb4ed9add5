package precondition

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Several chain nodes of one validator can share a remote signer, which prevents double signing. That protection fails
// if one of the nodes signs with a local copy of the key. This file checks for that before a pod starts.

// checkNoLocalKeyCopy returns a fault.Refused if a node shares a remote signer with other nodes, and its next pod might sign
// with a local copy of the key. It returns a fault.Transient if that is unknown.
func checkNoLocalKeyCopy(ctx context.Context, s *step.Session, ordinal int) error {
	entry := network.RosterEntryOf(s.Network, ordinal)
	if entry == nil || !s.Layout.SharesSigner(ordinal) || s.Layout.IsWatchOnly(ordinal) {
		return nil
	}
	set, err := workload.StatefulSetOf(ctx, s.Clients, s.Layout, ordinal)
	if err != nil {
		return err
	}
	nextPod := hazard.NodeOf(s.Layout.PodName(ordinal), set, nil).NextPod
	currentPod, err := s.ClientsOf(ordinal).Kube.CoreV1().Pods(s.Clients.Namespace).Get(ctx, nextPod.Name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		// localSigningRisk looks for risky differences between the current and the next pod. Refusing such a difference
		// is pointless if there is no current pod, because the StatefulSet controller then creates the next pod
		// whatever Rollcall decides. So pass the next pod as both, which leaves only the check of its Secrets.
		currentPod = nextPod
	} else if err != nil {
		return kube.WrapAPIError(err, "get", "pods", s.Clients.Namespace, nextPod.Name)
	}
	risk, err := localSigningRisk(ctx, s.ClientsOf(ordinal), currentPod, nextPod, entry.Address)
	if risk == "" {
		return err
	}
	return fault.New(fault.Refused, "the next pod of %s could double-sign beside %s",
		s.Layout.DisplayName(ordinal), fault.JoinNames(s.Layout.Names(s.Layout.NodesSharingSignerWith(ordinal)))).Because("%s", risk).
		WithAdvice("keep the private key out of the pods of %s, and priv_validator_laddr in their arguments; then %s",
			workload.SourceWorkload(set), remedy.RunCommandAgain)
}

// localSigningRisk returns why the next pod might use the private key of a consensus address, or "" if it cannot.
func localSigningRisk(ctx context.Context, clients *kube.Clients, currentPod, nextPod *corev1.Pod, address string) (risk string, _ error) {
	usesRemoteSigner := hazard.UsesRemoteSigner(ctx, clients, nextPod)
	if !usesRemoteSigner && hazard.UsesRemoteSigner(ctx, clients, currentPod) {
		return "its pod template no longer shows priv_validator_laddr, and its volume may hold the private key", nil
	}
	for _, name := range workload.SecretsOf(nextPod.Spec) {
		secret, err := clients.Kube.CoreV1().Secrets(clients.Namespace).Get(ctx, name, metav1.GetOptions{})
		switch {
		case apierrors.IsForbidden(err) && !usesRemoteSigner && !slices.Contains(workload.SecretsOf(currentPod.Spec), name):
			return "its pod template adds Secret " + name + ", which Rollcall may not read", nil
		case apierrors.IsForbidden(err), apierrors.IsNotFound(err):
			continue
		case err != nil:
			return "", kube.WrapAPIError(err, "get", "secrets", clients.Namespace, name)
		}
		if keys.FindPrivateKeyEntry(secret.Data, address) != "" {
			return "Secret " + name + " holds the private key of the remote signer", nil
		}
	}
	return "", nil
}
