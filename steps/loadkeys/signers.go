package loadkeys

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// This file decides what status.roster records about each validator's signer: whether the pod holds the private
// consensus key, or a remote signer such as Horcrux or TMKMS does.

// signerKindsToRecord returns, by ordinal, whether the validator uses a remote signer according to its Secret. It omits
// the validators whose recorded signer must not change.
//
// For a staked validator, only the handover operation changes the recorded signer. The Secret is no proof in that case:
// the user may already have removed the private key from it while the pod still signs with that key.
func signerKindsToRecord(
	ctx context.Context, s *step.Session, workloads *workload.NodeStates, loaded map[int]keys.Validator, successors roster.Ordinals,
) map[int]bool {
	usesRemoteSigner, firstRun := map[int]bool{}, isFirstRun(s.Network)
	for ordinal, validatorKeys := range loaded {
		entry := network.RosterEntryOf(s.Network, ordinal)
		runChangesItsKey := operation.Get(s.Common.Operation).ChangesKey && slices.Contains(s.Common.Names, s.Layout.Name(ordinal))
		switch {
		case runBringsKeyHere(s, ordinal) || hasPendingKeyChange(entry):
		// Omitted: the pending handover or key rotation records the signer.
		case entry == nil || entry.Address == "" || successors.Has(ordinal): // a new validator
			usesRemoteSigner[ordinal] = validatorKeys.HasRemoteSigner
		case runChangesItsKey:
		// Omitted: this run changes the validator's key, and records the signer when it does.
		case validatorKeys.HasRemoteSigner && entry.LeftHeight > 0 && workload.IsReady(workloads.ByOrdinal[ordinal].Pod):
		// Omitted: the validator has left the set, but its pod still has the private key. A rolling restart records the change.
		case firstRun && validatorKeys.HasRemoteSigner && !entry.RemoteSigner && entry.Power > 0 &&
			podMayHoldKey(ctx, s, ordinal, workloads.ByOrdinal[ordinal].Pod):
			// Omitted: the pod may still sign with a private key that was removed from the Secret.
		case firstRun || !chain.Status(entry.State).IsEligible() || guardswitch.DisabledByTest("only-handover-changes-signer"):
			usesRemoteSigner[ordinal] = validatorKeys.HasRemoteSigner
		case validatorKeys.HasRemoteSigner && hasUnrecordedSigner(ctx, s, *entry, workloads.ByOrdinal[ordinal].Pod):
			usesRemoteSigner[ordinal] = true
		}
	}
	return usesRemoteSigner
}

// hasUnrecordedSigner reports whether a validator signs without a key in its pod, on a network that has had only rolls and
// upgrades. Reconcile runs those two operations without this step, so none of them may have recorded the signers.
func hasUnrecordedSigner(ctx context.Context, s *step.Session, entry v1alpha1.RosterEntry, pod *corev1.Pod) bool {
	hasRecordedSigners := func(op v1alpha1.Operation) bool {
		return op.Phase == v1alpha1.OperationSucceeded && !operation.Get(op.Type).IsResumable
	}
	if entry.RemoteSigner || roster.HasSetValidatorCount(s.Network) || slices.ContainsFunc(network.OperationsNewestFirst(s.Network), hasRecordedSigners) {
		return false
	}
	return entry.Signing && workload.IsReady(pod) && !podMayHoldKey(ctx, s, int(entry.Ordinal), pod)
}

// isFirstRun reports whether no run (execution of an operation) has succeeded on the network or had its plan accepted.
// In that case status.roster was written by the reconcile step, which does not record the signers.
func isFirstRun(vnet *v1alpha1.ValidatorNetwork) bool {
	return !roster.HasSetValidatorCount(vnet) &&
		!slices.ContainsFunc(network.OperationsNewestFirst(vnet), func(op v1alpha1.Operation) bool { return op.Phase == v1alpha1.OperationSucceeded })
}

// podMayHoldKey reports whether a pod may still use the private key that its Secret no longer has. It is meant for a
// network whose signers may not be recorded yet.
//
// If the pod has logged whether it has loaded a private key, that log decides. Otherwise the Secret is trusted the
// first time that any run checks the keys. After that, the pod is assumed to hold the key unless it is configured for a
// remote signer.
func podMayHoldKey(ctx context.Context, s *step.Session, ordinal int, pod *corev1.Pod) bool {
	if pod == nil || s.Layout.SharesSigner(ordinal) {
		return false
	}
	switch report := gate.ReadKeyState(ctx, s, pod); report {
	case gate.KeyLoaded, gate.KeyNotLoaded:
		return report == gate.KeyLoaded
	case gate.KeyReportLost:
		s.Log.Warn("the key that the pod has loaded is not checked, because its log was rotated", "pod", pod.Name)
	}
	// An earlier run has checked the keys if it got past the load-keys step.
	keysCheckedBefore := slices.ContainsFunc(s.Network.Status.History, func(op v1alpha1.Operation) bool {
		return !slices.Contains([]string{"", "acquire-lock", "load-keys"}, op.Step)
	})
	return keysCheckedBefore && !hazard.UsesRemoteSigner(ctx, s.ClientsOf(ordinal), pod)
}
