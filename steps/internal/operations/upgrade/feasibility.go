package upgrade

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/hazard"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/haltheight"
	"github.com/rollcall-dev/rollcall/steps/internal/haltrestart"
)

// This file checks, before the chain halts, whether an upgrade would succeed at its height. A problem is reported in
// the ValidatorNetwork's condition UpgradeUnprepared, so that a user can fix it in time.

// CheckFeasible returns an error if an upgrade that has not started would fail at its height. Once the chain has
// halted, the error no longer prevents the upgrade, because refusing the upgrade would only keep the chain halted.
//
// haltHeightMissing is true if a rolling restart must first set halt-height on the chain nodes.
func CheckFeasible(ctx context.Context, session *step.Session, upgrading *plan.Upgrade) (haltHeightMissing bool, err error) {
	if network.UpgradeRecord(session.Network, upgrading.Name) != nil {
		return false, nil
	}
	if entry := network.UpgradeEntry(session.Network, upgrading.Name); entry != nil && entry.HaltHeight > 0 {
		snapshot, err := session.TakeCensus(ctx, census.Options{DesiredValidators: session.DesiredValidators})
		if err != nil || snapshot.Height >= upgrading.Height {
			return false, err
		}
		change, err := haltheight.Check(ctx, session, snapshot)
		if err != nil {
			return false, err
		}
		haltHeightMissing = len(change.PodsToRestart) > 0
	}
	states, err := session.Workload.List(ctx)
	if err != nil {
		return false, err
	}
	return haltHeightMissing, checkRestarts(ctx, session, states, upgrading)
}

// checkRestarts checks that every chain node can start again on the halted chain.
func checkRestarts(ctx context.Context, session *step.Session, states *workload.NodeStates, upgrading *plan.Upgrade) error {
	image, replacesPods := upgrading.RequestedImage, !upgrading.SwitchesInPlace // with Cosmovisor, the nodes restart inside their pods
	hazards, err := hazard.FindInNetwork(ctx, session.Clients, session.Network, states)
	if err != nil {
		return err
	}
	planner, nodes := rollout.NewPlanner(session.Network, states), roster.WithoutFollowers(states.ExpectedNodes())
	keepsRunningRevision := slices.ContainsFunc(nodes, func(o int) bool { return planner.BaseForImage(o, image) != "" })
	if finding, blocks := hazard.FirstRestartBlocker(hazards, replacesPods && !keepsRunningRevision); blocks {
		return fault.New(fault.Refused, "%s", finding.Message).WithAdvice("%s", finding.Advice)
	}
	if err := checkSentriesUpgradable(ctx, session, states, image); err != nil || !replacesPods {
		return err
	}
	bases, err := haltrestart.BaseRevisionsForUpgrade(ctx, session, states, nodes, image, haltrestart.BeforeHalt)
	if err != nil && !fault.HasCode(err, fault.Config) { // if a revision is unreadable (fault.Config), the upgrade deploys the current template
		return err
	}
	restarts := haltrestart.RestartsToCheck(session, states, nodes, image, bases)
	// Only the handler of an x/upgrade plan migrates the stores.
	if err := preflight(ctx, session, states, restarts); err != nil || haltheight.OfUpgrade(session, upgrading.Name) > 0 {
		return err
	}
	return checkProbesAllowMigration(ctx, session, states, restarts)
}

// checkProbesAllowMigration returns an error if the kubelet could kill the validators' nodes during their migration, at each attempt.
func checkProbesAllowMigration(ctx context.Context, session *step.Session, states *workload.NodeStates, restarts []restartcheck.Restart) error {
	for _, restart := range restarts {
		result, err := session.RestartChecker(states).Check(ctx, diag.LivenessProbe, restart)
		if err != nil {
			return err
		}
		if result.Severity == diag.Warning {
			return fault.New(fault.Refused, "%s", result.Text()).
				WithAdvice("%s; if the height is too near for that, %s once the chain has halted", result.Advice, remedy.RunCommandAgain)
		}
	}
	return nil
}

// UnpreparedReason converts an error of CheckFeasible into the reason and the message of the condition
// UpgradeUnprepared. If the check itself could not be made, for example after a network error, it returns that error
// instead.
func UnpreparedReason(name string, height int64, checkErr error) (reason string, message remedy.Advice, err error) {
	switch {
	case errors.As(checkErr, new(haltheight.RejectedError)):
		reason = v1alpha1.ReasonHaltHeightRefused
	case fault.HasCode(checkErr, fault.Config), fault.HasCode(checkErr, fault.Refused):
		reason = v1alpha1.ReasonPreflightFailed
	default:
		return "", remedy.None, checkErr
	}
	return reason, remedy.New("%s: %s", Describe(name, height), step.ErrorAdvice(checkErr)), nil
}

// Describe names an upgrade in a message.
func Describe(name string, height int64) string {
	return fmt.Sprintf("upgrade %q at height %d", name, height)
}

// RecordUnprepared sets the condition UpgradeUnprepared; an empty reason clears it. The caller does not need the
// network's lock.
func RecordUnprepared(ctx context.Context, session *step.Session, reason string, message remedy.Advice) error {
	if !network.SetUpgradeUnprepared(session.Network.DeepCopy(), reason, message) {
		return nil
	}
	// Token is the lock's fencing token, which rises with each acquisition. This write reuses the latest recorded token.
	vnet, err := session.Store.UpdateStatus(ctx, max(session.Network.Status.Token, session.Network.Spec.Token),
		func(vnet *v1alpha1.ValidatorNetwork) bool {
			return network.SetUpgradeUnprepared(vnet, reason, message)
		})
	if fault.HasCode(err, fault.LockLost) {
		return nil // another run has taken the lock; the next check writes the condition
	}
	if err != nil {
		return err
	}
	session.Network = vnet
	if reason != "" && reason != v1alpha1.ReasonCosmovisor {
		session.RecordEvent(ctx, network.EventWarning, v1alpha1.ConditionUpgradeUnprepared, message.String())
	}
	return nil
}
