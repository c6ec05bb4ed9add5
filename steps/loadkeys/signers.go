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
// For a staked validator, only the handover operation, which moves a key to another signer, changes the recorded
// signer. The Secret alone is no proof: the user may already have removed the private key from the Secret, while the
// running pod still signs with that key.
func signerKindsToRecord(
	ctx context.Context, s *step.Session, workloads *workload.NodeStates, loaded map[int]keys.Validator, successors roster.Ordinals,
) map[int]bool {
	usesRemoteSigner, firstRun := map[int]bool{}, isFirstRun(s.Network)
	for ordinal, validatorKeys := range loaded {
		entry := network.RosterEntryOf(s.Network, ordinal)
		runChangesItsKey := operation.Get(s.Common.Operation).ChangesKey && slices.Contains(s.Common.Names, s.Layout.Name(ordinal))
		switch {
		case thisRunBringsKeyHere(s, ordinal) || hasPendingKeyChange(entry):
		// Omitted: the pending handover or key rotation records the signer.
		case entry == nil || entry.Address == "" || successors.Has(ordinal): // a new validator
			usesRemoteSigner[ordinal] = validatorKeys.HasRemoteSigner
		case runChangesItsKey:
		// Omitted: this run changes the validator's key, and records the signer when it does.
		case validatorKeys.HasRemoteSigner && entry.LeftHeight > 0 && workload.IsReady(workloads.ByOrdinal[ordinal].Pod):
		// Omitted: the validator has left the set, but its pod still has the private key. A rolling restart records the change.
		case firstRun && validatorKeys.HasRemoteSigner && mightSignLocally(ctx, s, *entry, workloads.ByOrdinal[ordinal].Pod):
			// Omitted: the pod may still sign with a private key that was removed from the Secret.
		case firstRun || !chain.Status(entry.State).IsEligible() || guardswitch.DisabledByTest("only-handover-changes-signer"):
			usesRemoteSigner[ordinal] = validatorKeys.HasRemoteSigner
		case validatorKeys.HasRemoteSigner && hasUnrecordedSigner(ctx, s, *entry, workloads.ByOrdinal[ordinal].Pod):
			usesRemoteSigner[ordinal] = true
		}
	}
	return usesRemoteSigner
}

// mightSignLocally reports whether a validator with voting power might sign with a private key that its pod has loaded.
func mightSignLocally(ctx context.Context, s *step.Session, entry v1alpha1.RosterEntry, pod *corev1.Pod) bool {
	return !entry.RemoteSigner && entry.Power > 0 && podMayHoldKey(ctx, s, int(entry.Ordinal), pod)
}

// hasUnrecordedSigner reports whether a validator uses a remote signer that status.roster has never recorded.
//
// Only the load-keys step records the signers at first. But the reconcile step runs rolling restarts and upgrades (the
// operations with IsResumable) without load-keys. So if only those operations have succeeded on a network, the signers
// may still be unrecorded. On such a network, a validator that signs without a key in its pod must have a remote
// signer.
func hasUnrecordedSigner(ctx context.Context, s *step.Session, entry v1alpha1.RosterEntry, pod *corev1.Pod) bool {
	hasRecordedSigners := func(op v1alpha1.Operation) bool {
		return op.Phase == v1alpha1.OperationSucceeded && !operation.Get(op.Type).IsResumable
	}
	if entry.RemoteSigner || roster.HasSetValidatorCount(s.Network) || slices.ContainsFunc(network.OperationsNewestFirst(s.Network), hasRecordedSigners) {
		return false
	}
	return entry.Signing && workload.IsReady(pod) && !podMayHoldKey(ctx, s, int(entry.Ordinal), pod)
}

// isFirstRun reports whether this is the network's first run (execution of an operation): no earlier run has succeeded,
// and none has had its plan accepted. In that case status.roster was written by the reconcile step, which does not
// record the signers.
func isFirstRun(vnet *v1alpha1.ValidatorNetwork) bool {
	return !roster.HasSetValidatorCount(vnet) &&
		!slices.ContainsFunc(network.OperationsNewestFirst(vnet), func(op v1alpha1.Operation) bool { return op.Phase == v1alpha1.OperationSucceeded })
}

// podMayHoldKey reports whether a pod may still use the private key that its Secret no longer has. It is meant for a
// network whose signers may not be recorded yet.
//
// The first of these rules that applies decides:
//   - If the pod has logged whether it has loaded a private key, the log is trusted.
//   - If no earlier run has checked the keys, the Secret is trusted, and the result is false.
//   - The pod is assumed to hold the key, unless it is configured for a remote signer.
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
