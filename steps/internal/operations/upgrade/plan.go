package upgrade

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/haltheight"
	"github.com/rollcall-dev/rollcall/steps/internal/planning"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// Plan is the planning step of an upgrade. In a dry run, which does not hold the network's lock, it only prints the
// plan. Otherwise it also adds the upgrade to spec.upgrades, finishes the work of interrupted runs, and records the
// plan.
func Plan(ctx context.Context, session *step.Session, opts planning.Options, target Target) (step.Result, error) {
	if session.LockHold == nil {
		return dryRun(ctx, session, restart.New(session, opts.Timeouts), target)
	}
	upgradePlan, err := DraftAndCheck(ctx, session, target)
	if err != nil {
		return step.Result{}, err
	}
	upgrading := upgradePlan.RollingRestart.Upgrade
	if upgrading.Name != "" && network.UpgradeEntry(session.Network, upgrading.Name) == nil &&
		network.UpgradeRecord(session.Network, upgrading.Name) == nil {
		if session.Network, err = session.Store.SetUpgradeEntry(ctx,
			v1alpha1.UpgradeSpec{Name: upgrading.Name, Image: upgrading.RequestedImage}); err != nil {
			return step.Result{}, err
		}
	}
	// Finish the work of interrupted runs, unless the chain has halted for the upgrade. A halted chain produces no
	// block that could verify the work, and the upgrade replaces the pods anyway.
	if upgradePlan.Height != upgradePlan.RollingRestart.Upgrade.Height {
		if _, err := opts.Finishers.Finish(ctx, session, opts.Timeouts); err != nil {
			return step.Result{}, err
		}
	}
	entry := network.UpgradeEntry(session.Network, upgradePlan.RollingRestart.Upgrade.Name)
	if entry != nil && network.UpgradeRecord(session.Network, entry.Name) == nil {
		if err := rollBackFailedRestarts(ctx, session, restart.New(session, opts.Timeouts), *entry); err != nil {
			return step.Result{}, err
		}
	}
	return planning.PrintAndRecord(ctx, session, upgradePlan)
}

// dryRun prints the plan. It returns an error instead if a real run would fail its checks before the first restart.
func dryRun(ctx context.Context, session *step.Session, runner *restart.Runner, target Target) (step.Result, error) {
	if target.Propose != "" {
		vote, err := prepareProposalVote(ctx, session, target, 0)
		if err != nil {
			return step.Result{}, err
		}
		if vote.plan != nil {
			return planning.PrintPlan(session, vote.plan)
		}
	}
	upgradePlan, err := Draft(ctx, session, target)
	if err == nil {
		err = checkPlanFeasible(ctx, session, upgradePlan)
	}
	// A plan has a time estimate only before the height.
	if err == nil && upgradePlan.EstimatedDuration != "" && haltheight.OfUpgrade(session, upgradePlan.RollingRestart.Upgrade.Name) > 0 {
		err = previewHaltHeight(ctx, session, runner)
	}
	if err != nil {
		return step.Result{}, err
	}
	return planning.PrintPlan(session, upgradePlan)
}

// previewHaltHeight checks the restarts that would set a halt height.
func previewHaltHeight(ctx context.Context, session *step.Session, runner *restart.Runner) error {
	snapshot, err := runner.TakeCensusWithPeers(ctx)
	if err != nil {
		return err
	}
	for _, ordinal := range plan.PendingHaltHeight(session.Network, snapshot, session.DesiredValidators).PodsToRestart {
		validator := snapshot.Get(ordinal)
		if validator == nil {
			continue
		}
		plannedRestart, err := gate.PlanRestart(ctx, session, snapshot, *validator, gate.RestartOptions{UseCurrentTemplate: true})
		if err != nil {
			return err
		}
		plannedRestart.ToRevision = "" // the revision with the setting does not exist yet
		if err := cmp.Or(session.RestartChecker(snapshot.NodeStates).RequireRestartable(ctx, gate.RestartCheckInput(ordinal, plannedRestart)),
			runner.PreviewJailRisk(ctx, snapshot, *validator, plannedRestart)); err != nil {
			return err
		}
	}
	return nil
}
