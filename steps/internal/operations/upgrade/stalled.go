package upgrade

import (
	"context"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file updates the condition Stalled after a failed upgrade. Other commands replace the condition when they
// take the lock, but an upgrade run can end before it takes the lock.

// failedUpgrade returns the last operation if it is an upgrade that has failed, and has left no unfinished change of
// a node.
func failedUpgrade(n *v1alpha1.ValidatorNetwork) *v1alpha1.Operation {
	op := n.Status.LastOperation
	if op == nil || op.Type != operation.Upgrade {
		return nil
	}
	if op.Phase != v1alpha1.OperationFailed || len(network.InTransition(n)) > 0 {
		return nil
	}
	return op
}

// ClearWithdrawn clears Stalled if it is about an upgrade that was withdrawn before it replaced a pod. It reports
// whether it has changed the status.
func ClearWithdrawn(n *v1alpha1.ValidatorNetwork, c *census.Census) bool {
	op := failedUpgrade(n)
	if op == nil || c.Halted() || !meta.IsStatusConditionTrue(n.Status.Conditions, v1alpha1.ConditionStalled) {
		return false
	}
	p, err := plan.Recorded(op)
	if err != nil || p.Rolling == nil || p.Rolling.Upgrade == nil {
		return false
	}
	u := p.Rolling.Upgrade
	if !u.Entered || u.Name == "" {
		return false
	}
	if network.UpgradeEntry(n, u.Name) != nil || network.UpgradeRecord(n, u.Name) != nil {
		return false
	}
	return meta.SetStatusCondition(&n.Status.Conditions, metav1.Condition{
		Type: v1alpha1.ConditionStalled, Status: metav1.ConditionFalse, ObservedGeneration: n.Generation,
		Reason: v1alpha1.ReasonAsWanted, Message: Describe(u.Name, u.Height) + " was withdrawn",
	})
}

// recordRefusal updates the status if a repeated upgrade is refused. The status would otherwise still advise the
// user to repeat the interrupted upgrade.
func recordRefusal(ctx context.Context, s *step.Session, cause error) {
	replace := func(n *v1alpha1.ValidatorNetwork) bool {
		op, stalled := failedUpgrade(n), meta.FindStatusCondition(n.Status.Conditions, v1alpha1.ConditionStalled)
		stalledByInterruption := stalled != nil && stalled.Status == metav1.ConditionTrue && stalled.Reason == fault.Transient.String()
		interrupted := stalledByInterruption || network.Retrying(n)
		return op != nil && interrupted && network.Fail(n, op.Run.UID, "", fault.Refused.String(), step.Advice(cause), s.Now())
	}
	byUser := !s.Common.DryRun && !s.Common.Resume
	if !fault.Is(cause, fault.Refused) || !byUser || !replace(s.Network.DeepCopy()) {
		return
	}
	if _, err := s.Store.UpdateStatus(ctx, max(s.Network.Status.Token, s.Network.Spec.Token), replace); err != nil {
		s.Log.Warn("cannot record the refusal", "error", err)
	}
}
