package loadkeys

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// remoteSigners returns, by ordinal, whether a remote signer holds the validator's key according to its Secret. It
// omits the validators whose recorded signer must not change. For a staked validator, only a handover changes the
// signer: the private key may already be removed from the Secret while the pod still uses it.
func remoteSigners(
	ctx context.Context, s *step.Session, units *workload.Units, loaded map[int]keys.Validator, successors roster.Ordinals,
) map[int]bool {
	all, first := map[int]bool{}, firstRun(s.Network)
	for o, k := range loaded {
		e := network.Entry(s.Network, o)
		named := operation.Of(s.Common.Operation).ChangesKey && slices.Contains(s.Common.Names, s.Order.Name(o))
		switch {
		case arrives(s, o) || movesKey(e): // the handover or rotation records the signer
		case e == nil || e.Address == "" || successors.Has(o):
			all[o] = k.Remote
		case named:
		case k.Remote && e.LeftHeight > 0 && workload.Ready(units.Each[o].Pod): // its pod still has the private key; a roll records the change
		case first && k.Remote && !e.RemoteSigner &&
			e.Power > 0 && podMayHoldKey(ctx, s, o, units.Each[o].Pod):
		case first || !chain.Status(e.State).Eligible() || control.Disabled("only-handover-changes-signer"):
			all[o] = k.Remote
		}
	}
	return all
}

// firstRun reports whether no run has completed on the network. status.roster was then written by reconcile, which
// does not record the signers.
func firstRun(n *v1alpha1.ValidatorNetwork) bool {
	return !roster.HasAcceptedPlan(n) &&
		!slices.ContainsFunc(network.Operations(n), func(op v1alpha1.Operation) bool { return op.Phase == v1alpha1.OperationSucceeded })
}

// podMayHoldKey reports whether a pod may still use the private key that its Secret no longer has. It applies to a
// network without a completed run. If the pod does not reveal its signer, only the first run that checks the keys
// trusts the Secret.
func podMayHoldKey(ctx context.Context, s *step.Session, ordinal int, pod *corev1.Pod) bool {
	if pod == nil || s.Order.SharesSigner(ordinal) {
		return false
	}
	switch report := gate.KeyReport(ctx, s, pod); report {
	case gate.HasKey, gate.NoKey:
		return report == gate.HasKey
	case gate.KeyReportLost:
		s.Log.Warn("the key that the pod has loaded is not checked, because its log was rotated", "pod", pod.Name)
	}
	checked := slices.ContainsFunc(s.Network.Status.History, func(op v1alpha1.Operation) bool {
		return !slices.Contains([]string{"", "acquire-lock", "load-keys"}, op.Step)
	})
	return checked && !hazard.UsesRemoteSigner(ctx, s.ClientsOf(ordinal), pod)
}
