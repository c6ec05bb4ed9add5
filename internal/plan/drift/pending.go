package drift

import (
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file finds the work that a user has requested and that is not finished: upgrades, and interrupted restarts or
// key changes. Reconcile continues such work under every drift policy.

// Upgrades is the state of the chain's upgrades.
type Upgrades struct {
	// PlannedName and Height identify the chain's next upgrade. PlannedName is empty if there is none. IsDue is true if
	// a run must start for that upgrade now.
	PlannedName string
	Height      int64
	IsDue       bool
	// NodesBelowHeight is true if the chain's state could not be read, and the nodes that respond are still below
	// Height.
	NodesBelowHeight bool
	// StartedName names an incomplete upgrade, and RemainingWork describes what is left to do. CanProgress is true if a
	// run can make progress on that upgrade.
	StartedName, RemainingWork string
	CanProgress                bool
	// HaltRefusal explains why the next halt height in spec.upgrades must not be set on the nodes; empty if it can be
	// set.
	HaltRefusal remedy.Advice
	// TemplateDeferReason explains why a pending pod template is not deployed: it may be meant for an upgrade that the
	// chain has not planned yet. It is empty otherwise.
	TemplateDeferReason string
	// ImageUnderTest is the image of an entry of spec.upgrades that is being tested in advance, and has no result yet.
	ImageUnderTest string
}

// reportRequestedWork reports the unfinished work that a user has requested, and returns the repair that continues it,
// or nil.
func (f *finder) reportRequestedWork() (next *Repair) {
	upgrades, next := f.options.Upgrades, f.reportTransitions()
	roll, upgrade := f.resumeRepair(operation.Roll), f.resumeRepair(operation.Upgrade)
	// A rolling restart is chosen below only if no other unfinished work comes first, and all clusters respond.
	mayRoll := next == nil && f.clusterWaitReason() == ""
	if upgrades.RemainingWork != "" {
		action := remedy.Text("not repaired: check that node and its pod template")
		if upgrades.CanProgress && f.registerAndCheckDeferred(upgrade) {
			action, upgrades.CanProgress = deferredAction, false
		} else if upgrades.CanProgress {
			action = remedy.Text("repair: complete the upgrade")
		}
		f.add(UpgradeIncomplete, upgrades.StartedName, "is incomplete: "+upgrades.RemainingWork, action)
	}
	haltHeightFirst, repairable := f.reportHaltHeight()
	if repairable && mayRoll && !f.registerAndCheckDeferred(roll) {
		next = roll
	}
	// If a halt height must be changed first, do not start the upgrade. The upgrade would hold the lock that the
	// rolling restart needs.
	if upgrades.IsDue && !haltHeightFirst && !f.registerAndCheckDeferred(upgrade) ||
		upgrades.CanProgress {
		return upgrade
	}
	if f.observed != nil && (f.reportStrategies() || len(f.blockedPods) > 0) &&
		mayRoll && !f.registerAndCheckDeferred(roll) {
		roll.ForUpdateStrategy = next == nil && len(f.blockedPods) == 0
		next = roll
	}
	return next
}

// runsBeforeScalingRepair reports whether unfinished requested work runs before the repair of the validator set.
//
// An upgrade runs first, unless it has timed out on a halted chain that lacks pods. Other requested work also runs first, except in two cases:
//   - The chain is halted. The requested work cannot be verified without blocks, so the repair must first bring the
//     missing pods back.
//   - The requested work was refused last time, and the repair need not wait for a backoff. The repair may restore the
//     voting power that the requested work needs.
func (f *finder) runsBeforeScalingRepair(requested *Repair) bool {
	if f.Repair == nil {
		return true
	}
	if operation.Get(requested.Operation).WaitsForHeight { // a node that is below the height may need the missing pods as peers
		return !f.lastFailed(requested.Operation, fault.TimedOut) || f.backoff(f.Repair) > 0 || !plan.IsHaltedWithMissingPods(f.vnet, f.observed, f.desired)
	}
	repairGoesFirst := f.lastFailed(requested.Operation, fault.Refused) && f.backoff(f.Repair) == 0
	return !f.isHalted() && !repairGoesFirst
}

// lastFailed reports whether the last operation has the given name, and has failed with the given code.
func (f *finder) lastFailed(name string, code fault.Code) bool {
	op, stalled := f.vnet.Status.LastOperation, meta.FindStatusCondition(f.vnet.Status.Conditions, v1alpha1.ConditionStalled)
	return op != nil && op.Type == name && op.Phase == v1alpha1.OperationFailed &&
		stalled != nil && stalled.Reason == code.String()
}

// reportTransitions reports each node's transition: a restart, key change or data replacement that has started and is
// not verified. It returns the repair for the first transition that can continue.
func (f *finder) reportTransitions() (next *Repair) {
	layout := roster.LayoutOf(f.vnet)
	for _, ordinal := range network.NodesInTransition(f.vnet) {
		pending := network.TransitionOf(f.vnet, ordinal)
		switch observation := "has an unfinished " + transition.TraitsOf(pending).Noun; {
		case pending.Kind == v1alpha1.TransitionUpgrade: // reported with its upgrade
		case f.isUnreadable(ordinal):
			f.add(TransitionPending, layout.Name(ordinal), observation, remedy.Text("deferred while "+f.observed.NodeStates.ByOrdinal[ordinal].NoPodReason))
		case pending.Stalled != "" && (f.observed == nil || !plan.CanResumeTransition(f.observed, ordinal, pending)):
			f.add(TransitionPending, layout.Name(ordinal), observation, network.AdviceFromMessage(f.vnet, pending.Stalled))
			if f.desired.Has(layout.ValidatorOf(ordinal)) && !f.isHalted() {
				f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(layout.Name(ordinal)+" "+observation))
			}
			f.hasStalledTransition = f.hasStalledTransition || !roster.IsFollower(ordinal)
		case f.registerAndCheckDeferred(f.resumeRepair(transition.TraitsOf(pending).FinishingOperation)):
			f.add(TransitionPending, layout.Name(ordinal), observation, deferredAction)
			f.hasStalledTransition = f.hasStalledTransition || !roster.IsFollower(ordinal)
		case transition.TraitsOf(pending).IsRollingRestart && f.upgradeAwaitsUser():
			f.add(TransitionPending, layout.Name(ordinal), observation, remedy.Text("deferred until "+f.options.Upgrades.StartedName+" is applied"))
		default:
			f.add(TransitionPending, layout.Name(ordinal), observation, remedy.Text("repair: complete or roll back"))
			if next == nil && !guardswitch.DisabledByTest("finish-transitions") {
				next = f.resumeRepair(transition.TraitsOf(pending).FinishingOperation)
			}
		}
	}
	return next
}

// resumeRepair returns the repair that continues unfinished work with the named operation.
func (f *finder) resumeRepair(name string) *Repair {
	return &Repair{Operation: name, DesiredCount: int(network.TargetCount(f.vnet, network.CountInputs{})), IsResumption: true}
}

func (f *finder) isHalted() bool { return f.observed != nil && f.observed.IsHalted() }

// reportStrategies reports StatefulSets whose update strategy is left over from a run, or is unsafe. For example, a
// strategy is unsafe if it would recreate a lost pod from an earlier revision. The result is true if a run can correct
// at least one strategy.
func (f *finder) reportStrategies() (correctable bool) {
	states := f.observed.NodeStates
	if states.HasUnobservedChange() || len(network.NodesInBlockingTransition(f.vnet)) > 0 {
		return false
	}
	planner := rollout.NewPlanner(f.vnet, states)
	// To pin is to set the OnDelete strategy, so that a lost pod gets the current template. To pause is to set a
	// partition, so that a template change restarts no pod.
	pins, pauses := planner.UpdatesToPin(), planner.UpdatesToPause(f.desired)
	mayPin := f.vnet.Spec.Drift.Policy != v1alpha1.DriftReport || f.vnet.Spec.Drift.Rolls()
	var reported []string
	for _, ordinal := range states.ExpectedNodes() {
		state, workloadName := states.ByOrdinal[ordinal], states.Layout.Workload(ordinal).String()
		switch {
		case slices.Contains(reported, workloadName):
			continue
		case state.IsOnDeleteObsolete():
			f.add(StrategyOverridden, workloadName, "still has the OnDelete strategy that a run set", remedy.Text("repair: restore the partition"))
			correctable = true
		case f.vnet.PausesRollouts() && states.Layout.HasPodTemplate(ordinal) &&
			slices.Contains(pauses, workload.Update{Ordinal: ordinal, Strategy: workload.PauseRollout}):
			f.add(RolloutUnpaused, workloadName, "would restart its pods without a quorum check if its pod template changed",
				remedy.Text("repair: pause the rollout"))
			correctable = true
		case !planner.WouldRevertIfLost(ordinal):
			continue
		case slices.Contains(pins, workload.Update{Ordinal: ordinal, Strategy: workload.PinTemplate}) && mayPin:
			f.add(MixedRevisions, workloadName, "would recreate a lost pod from an earlier revision, because a pod is not ready or not updated",
				remedy.Text("repair: set OnDelete until all pods are ready"))
			correctable = true
		default:
			f.add(MixedRevisions, workloadName, "would recreate pod "+state.Pod.Name+" from an earlier revision if it were lost",
				remedy.New("not repaired: run %s", f.rollCommand(states.ExpectedNodes())))
		}
		reported = append(reported, workloadName)
	}
	return correctable
}

// upgradeAwaitsUser reports whether the chain is halted in an upgrade that has stalled. No restart can be verified
// without blocks. A restart would only hide the upgrade's error, and hold the lock that the user needs to fix it.
func (f *finder) upgradeAwaitsUser() bool {
	upgrades, started := f.options.Upgrades, f.vnet.Status.Upgrades
	return upgrades.RemainingWork != "" && !upgrades.CanProgress && len(started) > 0 &&
		!started[0].Applied && (f.observed == nil || f.isHalted())
}
