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

// This file updates the ValidatorNetwork's condition Stalled, which tells a user what to do after a failed operation.
// Other commands overwrite the condition when they take the network's lock. An upgrade needs extra handling, because it
// can end before it takes the lock.

// failedUpgrade returns the last operation if it is a failed upgrade that has left no node with unfinished work.
// Otherwise it returns nil.
func failedUpgrade(vnet *v1alpha1.ValidatorNetwork) *v1alpha1.Operation {
	op := vnet.Status.LastOperation
	if op == nil || op.Type != operation.Upgrade {
		return nil
	}
	if op.Phase != v1alpha1.OperationFailed || len(nodesBeingUpgraded(vnet)) > 0 {
		return nil
	}
	return op
}

// ClearStalledIfWithdrawn clears Stalled if the condition is about an upgrade that a user has removed from
// spec.upgrades before any pod was replaced. It reports whether it has changed the status.
func ClearStalledIfWithdrawn(vnet *v1alpha1.ValidatorNetwork, snapshot *census.Census) bool {
	op := failedUpgrade(vnet)
	if op == nil || snapshot.IsHalted() || !meta.IsStatusConditionTrue(vnet.Status.Conditions, v1alpha1.ConditionStalled) {
		return false
	}
	upgradePlan, err := plan.FromStatus(op)
	if err != nil || upgradePlan.RollingRestart == nil || upgradePlan.RollingRestart.Upgrade == nil {
		return false
	}
	upgrading := upgradePlan.RollingRestart.Upgrade
	if _, isUndeclared := upgradePlan.UndeclaredImage(upgrading.Name); isUndeclared || upgrading.Name == "" {
		return false
	}
	if network.UpgradeEntry(vnet, upgrading.Name) != nil || network.UpgradeRecord(vnet, upgrading.Name) != nil {
		return false
	}
	return meta.SetStatusCondition(&vnet.Status.Conditions, metav1.Condition{
		Type: v1alpha1.ConditionStalled, Status: metav1.ConditionFalse, ObservedGeneration: vnet.Generation,
		Reason: v1alpha1.ReasonAsWanted, Message: Describe(upgrading.Name, upgrading.Height) + " was withdrawn",
	})
}

// recordRefusal writes cause into the status if a user has repeated an interrupted upgrade, and the checks have refused
// it. The status would otherwise still advise the user to repeat the upgrade.
func recordRefusal(ctx context.Context, session *step.Session, cause error) {
	markRefused := func(vnet *v1alpha1.ValidatorNetwork) bool {
		op, stalled := failedUpgrade(vnet), meta.FindStatusCondition(vnet.Status.Conditions, v1alpha1.ConditionStalled)
		stalledByInterruption := stalled != nil && stalled.Status == metav1.ConditionTrue && stalled.Reason == fault.Transient.String()
		interrupted := stalledByInterruption || network.IsRetryPending(vnet)
		return op != nil && interrupted && network.FailOperation(vnet, op.Run.UID, "", fault.Refused.String(), step.ErrorAdvice(cause), session.Now())
	}
	byUser := !session.Common.DryRun && !session.Common.Resume
	if !fault.HasCode(cause, fault.Refused) || !byUser || !markRefused(session.Network.DeepCopy()) {
		return
	}
	// Token is the lock's fencing token, which rises with each acquisition. This write reuses the latest recorded token.
	if _, err := session.Store.UpdateStatus(ctx, max(session.Network.Status.Token, session.Network.Spec.Token), markRefused); err != nil {
		session.Log.Warn("cannot record the refusal", "error", err)
	}
}
