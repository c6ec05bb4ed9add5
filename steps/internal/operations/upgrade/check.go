package upgrade

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/remedy/edit"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/haltheight"
)

// This file is the upgrade part of reconcile, the periodic check of a network. It finds out whether an upgrade is due
// or unfinished. It also maintains the ValidatorNetwork's condition UpgradeUnprepared, which warns that an upgrade
// would fail.

// reconcileLeadTime is the time before an upgrade's height at which the reconciliation starts the upgrade. It is longer
// than the five minutes between two reconciliations. It is shorter than plan.ImminentWithin, so that a user's waiting run
// takes the lock first.
const reconcileLeadTime = 6 * time.Minute

// Check reports whether an upgrade needs a run, and maintains the condition UpgradeUnprepared. snapshot is nil if the
// chain could not be observed.
func Check(ctx context.Context, session *step.Session, snapshot *census.Census) (result drift.Upgrades, err error) {
	planSource, ok := haltheight.PlanSource(session)
	if !ok {
		return result, nil
	}
	proposals := readOpenProposals(ctx, session, snapshot)
	var observed *Observation
	var planned chain.Upgrade
	chainRuns := snapshot != nil && len(snapshot.SyncedNodes()) > 0 && !snapshot.IsHalted()
	switch {
	case chainRuns && !IsIncomplete(session.Network, snapshot.NodeStates): // the usual case costs one query
		planned, err = planSource.PlannedUpgradeAt(ctx, census.Endpoint(session.Network, snapshot.SyncedNodes()[0]))
		err = cmp.Or(err, census.CheckUpgradeNotReplanned(session.Network, planned, snapshot.Height))
	default:
		observed, err = Observe(ctx, session)
		if err == nil {
			planned = observed.Planned
		}
	}
	if errors.Is(err, chain.ErrNoUpgrades) {
		return result, nil
	}
	if err != nil {
		return result, err
	}
	timeLeft := timeUntil(ctx, session, planned.Height, snapshot, observed)
	result.NodesBelowHeight = snapshot == nil && observed.Head > 0 && observed.isBelowPlannedHeight()
	if observed != nil && IsIncomplete(session.Network, observed.NodeStates) {
		result.StartedName = Describe(session.Network.Status.Upgrades[0].Name, session.Network.Status.Upgrades[0].Height)
		result.RemainingWork, result.CanProgress = observed.RemainingWork(ctx, snapshot)
	}
	if planned.Height > 0 {
		result.PlannedName, result.Height = Describe(planned.Name, planned.Height), planned.Height
	}
	reason, message, err := checkDue(ctx, session, snapshot, planned, timeLeft, &result)
	if err != nil {
		return result, err
	}
	result.TemplateDeferReason = proposals.rolloutBlockReason()
	reason, message = proposals.unpreparedReason(session, reason, message)
	if reason == "" {
		reason, message = checkMissedHaltHeight(session.Network, snapshot, planned)
	}
	reason, message = withImageFailure(ctx, session, snapshot, &result, reason, message)
	// The reconciliation starts a run only for an upgrade that is due, or that can progress.
	if guardswitch.DisabledByTest("reconcile-upgrades") {
		result.IsDue, result.CanProgress = false, false
	}
	if snapshot == nil && planned.Height == 0 {
		return result, nil // the state is unknown, so keep the condition
	}
	return result, RecordUnprepared(ctx, session, reason, message)
}

// timeUntil returns how long the chain needs to reach a height. Either snapshot or observed may be nil.
func timeUntil(ctx context.Context, session *step.Session, height int64, snapshot *census.Census, observed *Observation) time.Duration {
	switch {
	case snapshot != nil:
		return plan.TimeUntilHeight(height, observed.chainHeight(snapshot), snapshot.BlockInterval)
	case observed.Head > 0:
		return plan.TimeUntilHeight(height, observed.Head, chain.QueryBlockInterval(ctx, session.Adapter, observed.HeadEndpoint, observed.Head))
	}
	return 0
}

// chainHeight returns the height that the chain has reached. If nodes have exited at the planned height, a node that still responds
// to the census has fallen behind. obs may be nil.
func (obs *Observation) chainHeight(snapshot *census.Census) int64 {
	if obs != nil && obs.Head == 0 {
		return max(snapshot.Height, obs.Planned.Height)
	}
	return snapshot.Height
}

// isBelowPlannedHeight reports whether the network's own nodes have yet to reach the last block before the planned upgrade.
func (obs *Observation) isBelowPlannedHeight() bool {
	return obs.Head+1 < obs.Planned.Height && !obs.FromExternalNode && !guardswitch.DisabledByTest("upgrade-out-of-reach")
}

// checkDue decides whether the planned upgrade is due, and whether a halt height may be set. It stores both decisions
// in result, and returns the reason and the message of UpgradeUnprepared.
func checkDue(
	ctx context.Context, session *step.Session, snapshot *census.Census, planned chain.Upgrade, timeLeft time.Duration, result *drift.Upgrades,
) (reason string, message remedy.Advice, err error) {
	var prepared bool // true if nothing prevents the upgrade; the message is then at most a reminder
	if planned.Height > 0 && network.UpgradeRecord(session.Network, planned.Name) == nil {
		if reason, message, err = checkPlanned(ctx, session, planned, timeLeft); err != nil {
			return "", remedy.None, err
		}
		declaredForCosmovisor := reason == v1alpha1.ReasonCosmovisor && network.UpgradeEntry(session.Network, planned.Name) != nil
		prepared = reason == "" || reason == v1alpha1.ReasonCosmovisorUnconfirmed || declaredForCosmovisor
		// Once the chain has halted, a failed check must not keep the upgrade from starting.
		refusedButHeightReached := reason == v1alpha1.ReasonPreflightFailed && timeLeft == 0
		result.IsDue = timeLeft <= reconcileLeadTime && (prepared || refusedButHeightReached)
	}
	if snapshot == nil {
		return reason, message, nil
	}
	session.ReadIgnoredHaltHeights(ctx, snapshot) // stores in snapshot which nodes ignore their halt height; the caller needs that too
	// Check the next halt height even if the chain plans another upgrade first, because the rolling restart that sets
	// the halt height may have to start now.
	switch plan.NextHaltHeight(session.Network, snapshot.Height) {
	case 0: // there is no halt height
	case planned.Height: // the halt height is the planned upgrade, which was checked above
		if !prepared {
			result.HaltRefusal = message
		}
	default:
		_, checkErr := haltheight.Check(ctx, session, snapshot)
		if !errors.As(checkErr, new(haltheight.RejectedError)) {
			return reason, message, checkErr
		}
		result.HaltRefusal = step.ErrorAdvice(checkErr)
		if reason == v1alpha1.ReasonCosmovisor { // the reminder must not hide the refusal
			reason, message = "", remedy.None
		}
		return cmp.Or(reason, v1alpha1.ReasonHaltHeightRefused), cmp.Or(message, result.HaltRefusal), nil
	}
	return reason, message, nil
}

// checkMissedHaltHeight reports a halt height that has passed without its upgrade, unless another upgrade is planned.
func checkMissedHaltHeight(vnet *v1alpha1.ValidatorNetwork, snapshot *census.Census, planned chain.Upgrade) (reason string, message remedy.Advice) {
	if snapshot == nil || planned.Height > 0 {
		return "", remedy.None
	}
	missed := plan.MissedHaltHeight(vnet, snapshot)
	if missed == nil {
		return "", remedy.None
	}
	return v1alpha1.ReasonHaltHeightRefused, remedy.New("the chain has continued without %s; %s, or set a later height: %s",
		Describe(missed.Name, missed.HaltHeight), remedy.RemoveUpgrade.WithText("remove its entry from spec.upgrades"),
		edit.Network(vnet))
}

// checkPlanned returns why a planned upgrade would not be deployed. The reason is empty if nothing prevents it.
func checkPlanned(
	ctx context.Context, session *step.Session, planned chain.Upgrade, timeLeft time.Duration,
) (reason string, message remedy.Advice, err error) {
	states, err := session.Workload.List(ctx)
	if err != nil {
		return "", remedy.None, err
	}
	reason, message = checkCosmovisorWithoutEntry(session, states, planned)
	if reason != "" {
		return reason, message, nil
	}
	description := Describe(planned.Name, planned.Height)
	if i := slices.IndexFunc(session.DesiredNodes(), session.Layout.LacksPodTemplate); i >= 0 {
		return v1alpha1.ReasonNothingToDeploy, remedy.Text("the chain plans " + description + ", but Rollcall cannot upgrade " +
			session.Layout.DisplayName(session.DesiredNodes()[i]) + possibleCosmovisorNote(session, states) +
			"; deploy the upgrade with the tool that manages the pods"), nil
	}
	entry := network.UpgradeEntry(session.Network, planned.Name)
	if entry == nil {
		return v1alpha1.ReasonNoEntry, remedy.New("the chain plans %s, but spec.upgrades has no entry for it%s; run: %s",
			description, possibleCosmovisorNote(session, states), remedy.UpgradeTo("IMAGE")), nil
	}
	upgrading := &plan.Upgrade{Upgrade: planned, RequestedImage: entry.Image}
	scope := (&Observation{session: session, NodeStates: states}).includedNodes(NodesToUpgrade(ctx, session, states), entry.Image)
	const alreadyStarted = false
	if upgradePlan, err := plan.MakeUpgrade(&census.Census{NodeStates: states}, scope, planned, alreadyStarted, entry.Image); err == nil {
		upgrading = upgradePlan.RollingRestart.Upgrade
	} else if !states.HasUnobservedChange() {
		return v1alpha1.ReasonNothingToDeploy, remedy.New("%s: %s", description, step.ErrorAdvice(err)), nil
	}
	var checkErr error
	if timeLeft > 0 {
		_, checkErr = CheckFeasible(ctx, session, upgrading)
	} else {
		checkErr = checkFeasibleAtHeight(ctx, session, upgrading)
	}
	if checkErr == nil {
		reason, message = cosmovisorReminder(session, states, upgrading)
		return reason, message, nil
	}
	return UnpreparedReason(planned.Name, planned.Height, checkErr)
}

// checkFeasibleAtHeight checks an upgrade for which the chain has already halted. It ignores failed requests, which
// must not delay the upgrade. The run calls CheckEnoughPowerHalted again before it replaces a pod.
func checkFeasibleAtHeight(ctx context.Context, session *step.Session, upgrading *plan.Upgrade) (err error) {
	if entry := network.UpgradeEntry(session.Network, upgrading.Name); entry.HaltHeight == 0 {
		_, err = CheckFeasible(ctx, session, upgrading)
	} else if observed, observeErr := Observe(ctx, session); observeErr == nil {
		err = observed.CheckEnoughPowerHalted(ctx, upgrading.Upgrade)
	}
	if fault.HasCode(err, fault.Refused) || fault.HasCode(err, fault.Config) {
		return err
	}
	return nil
}
