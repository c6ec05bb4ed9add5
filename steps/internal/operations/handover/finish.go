package handover

import (
	"context"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// releaseLimit bounds the wait for the previous signer to stop when a later run finishes the handover. It equals the
// default of the step's releaseTimeout.
var releaseLimit = step.Limit{Blocks: 40, Floor: 3 * time.Minute}

// Finish continues the handover of an earlier run.
func Finish(ctx context.Context, s *step.Session, g *restart.Runner, batch roster.Ordinals, u *workload.Units) error {
	h, ordinal := New(s, g), batch[0]
	unit := u.Each[ordinal]
	t := h.Pending(ordinal)
	switch {
	case t.ToCluster != "":
		return move{h, ordinal}.finish(ctx, unit)
	case gate.Untouched(unit, t) && t.Side == plan.In: // the double-sign check is out of date
		return h.Stall(ctx, roster.Ordinals{ordinal}, fault.New(fault.Refused, "%s has not been restarted with its key",
			h.s.Order.Title(ordinal)).
			Hint("run: %s", remedy.Handover(h.s.Order.Name(ordinal)).With(operation.ParamSide, "in").With(operation.ParamFloor,
				t.MinSigningHeight)))
	case gate.Untouched(unit, t): // the old pod still signs, and no user is present to start the new signer
		return h.Drop(ctx, ordinal)
	case t.MinSigningHeight == 0:
		if err := h.ResumeRelease(ctx, ordinal); err != nil || t.Side == plan.Out {
			return err
		}
	}
	return h.proveSigner(ctx, ordinal)
}

// AwaitsRelease reports whether a handover has removed a validator's key from its pod, and has not
// requested the new signer yet. Such a node does not sync.
func (h *Handover) AwaitsRelease(ordinal int, unit workload.Unit) bool {
	t := h.Pending(ordinal)
	keyRemoved := t.AwaitsRelease() && t.Side != plan.In
	return keyRemoved && t.Stalled == "" &&
		!gate.Untouched(unit, t) && !control.Disabled("handover-in-upgrade")
}

// ResumeRelease continues a handover for which AwaitsRelease is true, until the new signer may start.
func (h *Handover) ResumeRelease(ctx context.Context, ordinal int) error {
	if h.Pending(ordinal).ToCluster != "" {
		return move{h, ordinal}.release(ctx, releaseLimit)
	}
	leaves := h.Pending(ordinal).Side == plan.Out
	_, err := h.releaseKey(ctx, ordinal, releaseLimit, func(*v1alpha1.ValidatorNetwork, int64) {})
	if err == nil && leaves {
		fenceReleased(ctx, h.s, ordinal)
	}
	return err
}
