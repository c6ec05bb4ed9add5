package handover

import (
	"context"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// This file continues a handover, the move of a consensus key to another signer, after the run that started it was
// interrupted. In a handover, the previous signer first releases the key: it stops, and the key is seen not to vote for
// a number of blocks. The height at that moment is recorded as MinSigningHeight, and only then may the new signer
// start.

// defaultReleaseTimeout bounds the wait for the previous signer to stop when a later run finishes the handover. It
// equals the default of the handover step's releaseTimeout.
var defaultReleaseTimeout = step.WaitLimit{Blocks: 40, MinDuration: 3 * time.Minute}

// Finish continues the handover that an earlier run has left pending in the status. Keys are handed over one at a time,
// so batch holds one ordinal.
func Finish(ctx context.Context, s *step.Session, runner *restart.Runner, batch roster.Ordinals, workloads *workload.NodeStates) error {
	h, ordinal := New(s, runner), batch[0]
	current := workloads.ByOrdinal[ordinal]
	pending := h.PendingTransition(ordinal)
	switch {
	case pending.ToCluster != "":
		return clusterMove{h, ordinal}.finish(ctx, current)
	case gate.OldPodStillExists(current, pending) && pending.Side == plan.SideIn:
		// The key is arriving from another ValidatorNetwork, and the pod has not been restarted with it yet. The
		// earlier run's double-sign check is out of date by now, so the user must repeat the command.
		repeat := remedy.Handover(h.session.Layout.Name(ordinal)).WithParameter(operation.ParamSide, "in").
			WithParameter(operation.ParamMinSigningHeight, pending.MinSigningHeight)
		return step.NeedsUser(roster.Ordinals{ordinal},
			fault.New(fault.Refused, "%s has not been restarted with its key", h.session.Layout.DisplayName(ordinal)).WithAdvice("run: %s", repeat))
	case gate.OldPodStillExists(current, pending):
		// The old pod still signs, and no user is present to start the new signer, so cancel the handover.
		return h.DropTransition(ctx, ordinal)
	case pending.MinSigningHeight == 0: // the key has not been released yet
		if err := h.ResumeRelease(ctx, ordinal); err != nil || pending.Side == plan.SideOut {
			return err
		}
	}
	return h.verifyNewSigner(ctx, ordinal)
}

// AwaitsRelease reports whether a handover is in the middle of the release: the validator's pod has been restarted
// without the key, but the key is not yet known to have stopped voting. The user has therefore not been asked to start
// the new signer, and the chain node, which has no signer, does not sync. The result is false for a handover that has
// stopped because it needs the user's help (Stalled).
func (h *Handover) AwaitsRelease(ordinal int, current workload.NodeState) bool {
	pending := h.PendingTransition(ordinal)
	keyRemoved := pending.AwaitsRelease() && pending.Side != plan.SideIn
	return keyRemoved && pending.Stalled == "" &&
		!gate.OldPodStillExists(current, pending) && !guardswitch.DisabledByTest("handover-in-upgrade")
}

// ResumeRelease continues a handover for which AwaitsRelease is true, until the new signer may start.
func (h *Handover) ResumeRelease(ctx context.Context, ordinal int) error {
	if h.PendingTransition(ordinal).ToCluster != "" {
		return clusterMove{h, ordinal}.releaseSourceKey(ctx, defaultReleaseTimeout)
	}
	movesToOtherNetwork := h.PendingTransition(ordinal).Side == plan.SideOut
	noOtherStatusChange := func(*v1alpha1.ValidatorNetwork, int64) {}
	_, err := h.releaseKey(ctx, ordinal, defaultReleaseTimeout, noOtherStatusChange)
	if err == nil && movesToOtherNetwork {
		fenceSource(ctx, h.session, ordinal) // keep the old StatefulSet from starting a pod again
	}
	return err
}
