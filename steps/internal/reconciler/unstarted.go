package reconciler

import (
	"context"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// recordUnstarted counts a repair that has failed before one of its steps could write the status, for example because
// it never got a pod. before is the network at the repair's start. An error is only logged, because the repair has
// already failed.
func recordUnstarted(ctx context.Context, s *step.Session, before *v1alpha1.ValidatorNetwork, report drift.Report, cause error) {
	if cause == nil || ctx.Err() != nil {
		return
	}
	// A run that has acquired the lock has raised the token, so the write is then fenced.
	_, err := s.Store.UpdateStatus(ctx, max(before.Status.Token, before.Spec.Token), func(n *v1alpha1.ValidatorNetwork) bool {
		if network.AttemptOf(n, report.Work).Count != network.AttemptOf(before, report.Work).Count {
			return false // a step or another reconciliation has counted it
		}
		if !network.RecordFailureBeforeLock(n, before.Status.LockHolder, report.Work.Operation, fault.CodeOf(cause), step.ErrorAdvice(cause), s.Now()) {
			return false
		}
		if advice := drift.StallAdvice(n, report.Repair, network.AttemptOf(n, report.Work)); !advice.IsEmpty() {
			network.SetRepairStalled(n, advice)
		}
		return true
	})
	if err != nil && !fault.HasCode(err, fault.LockLost) {
		s.Log.Warn("cannot record the failure", "error", err)
	}
}
