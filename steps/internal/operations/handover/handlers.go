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
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// This file connects the stages of a handover to the state machine of package transition.

// defaultReleaseTimeout bounds the wait for the previous signer to stop when a later run finishes the handover. It
// equals the default of the handover step's releaseTimeout.
var defaultReleaseTimeout = step.WaitLimit{Blocks: 40, MinDuration: 3 * time.Minute}

// Handlers returns the actions that continue the handover of an earlier run.
func Handlers(s *step.Session, runner *restart.Runner) restart.Handlers {
	return New(s, runner).handlers(defaultReleaseTimeout)
}

func (h *Handover) handlers(releaseTimeout step.WaitLimit) restart.Handlers {
	var sourceStopped bool
	movesToCluster := func(ordinal int) bool { return h.PendingTransition(ordinal).ToCluster != "" }
	return restart.Handlers{
		transition.AskUser:    restart.ForEach(h.askToRepeatArrival),
		transition.Stop:       restart.ForEach(h.restartWithKey),
		transition.ReleaseKey: restart.ForEach(h.ResumeRelease),
		transition.TransferKey: restart.ForEach(func(ctx context.Context, ordinal int) (err error) {
			if !movesToCluster(ordinal) {
				return h.awaitNewSigner(ctx, ordinal)
			}
			sourceStopped, err = clusterMove{h, ordinal}.switchCluster(ctx, releaseTimeout)
			return err
		}),
		transition.Prove: restart.ForEach(func(ctx context.Context, ordinal int) error {
			if !movesToCluster(ordinal) {
				return h.VerifyOrRollBack(ctx, roster.Ordinals{ordinal}, nil)
			}
			return clusterMove{h, ordinal}.verifySigning(ctx, sourceStopped)
		}),
	}
}

func (h *Handover) askToRepeatArrival(_ context.Context, ordinal int) error {
	repeat := remedy.Handover(h.session.Layout.Name(ordinal)).WithParameter(operation.ParamSide, "in").
		WithParameter(operation.ParamMinSigningHeight, h.PendingTransition(ordinal).MinSigningHeight)
	return step.NeedsUser(roster.Ordinals{ordinal},
		fault.New(fault.Refused, "%s has not been restarted with its key", h.session.Layout.DisplayName(ordinal)).WithAdvice("run: %s", repeat))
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
