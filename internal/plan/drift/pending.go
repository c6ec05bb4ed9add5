package drift

import (
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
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
	// PlannedName names the chain's next upgrade, at Height; empty if there is none. IsDue is true if a run must start
	// for that upgrade now.
	Planned string
	Height  int64
	Due     bool
	// NodesBelowHeight is true if the chain's state could not be read, and the nodes that respond are still below
	// Height.
	Below bool
	// StartedName names an incomplete upgrade, and RemainingWork describes what is left to do. CanProgress is true if a
	// run can make progress on that upgrade.
	Started, Remaining string
	Actionable         bool
	// HaltRefusal is why the next halt height of spec.upgrades must not be set; empty if it may.
	HaltRefusal remedy.Advice
	// TemplateDeferReason explains why a pending pod template is not deployed: it may be meant for an upgrade that the
	// chain has not planned yet. It is empty otherwise.
	Hold string
	// ImageUnderTest is the image of an entry of spec.upgrades that is being tested in advance, and has no result yet.
	Trying string
}

// reportRequestedWork reports the unfinished work that a user has requested, and returns the repair that continues it,
// or nil.
func (f *finder) accepted() (next *Repair) {
	upgrades, next := f.o.Upgrades, f.transitions()
	roll, upgrade := f.resume(operation.Roll), f.resume(operation.Upgrade)
	mayRoll := next == nil && f.awaitedCluster() == ""
	if upgrades.Remaining != "" {
		action := remedy.Text("not repaired: check that node and its pod template")
		if upgrades.Actionable && f.defers(upgrade) {
			action, upgrades.Actionable = deferralNote, false
		} else if upgrades.Actionable {
			action = remedy.Text("repair: complete the upgrade")
		}
		f.add(UpgradeIncomplete, upgrades.Started, "is incomplete: "+upgrades.Remaining, action)
	}
	haltHeightFirst, repairable := f.haltHeight()
	if repairable && mayRoll && !f.defers(roll) {
		next = roll
	}
	// If a halt height must be changed first, do not start the upgrade. The upgrade would hold the lock that the
	// rolling restart needs.
	if upgrades.Due && !haltHeightFirst && !f.defers(upgrade) ||
		upgrades.Actionable {
		return upgrade
	}
	if f.c != nil && (f.strategies() || len(f.heldBack) > 0) &&
		mayRoll && !f.defers(roll) {
		next = roll
	}
	return next
}

// runsBeforeSetRepair reports whether unfinished requested work runs before the repair of the validator set.
//
// On a halted chain the repair goes first, because nothing can be verified until the pods are back. If the requested
// work was refused last time, the repair goes first too, because it may restore the voting power that the work needs.
func (f *finder) precedes(requested *Repair) bool {
	if f.Repair == nil || operation.Of(requested.Operation).WaitsForHeight {
		return true
	}
	repairGoesFirst := f.lastFailed(requested.Operation, fault.Refused) && f.backoff(f.Repair) == 0
	return !f.halted() && !repairGoesFirst
}

// lastFailed reports whether the last operation has the given name, and has failed with the given code.
func (f *finder) lastFailed(name string, code fault.Code) bool {
	op, stalled := f.n.Status.LastOperation, meta.FindStatusCondition(f.n.Status.Conditions, v1alpha1.ConditionStalled)
	return op != nil && op.Type == name && op.Phase == v1alpha1.OperationFailed &&
		stalled != nil && stalled.Reason == code.String()
}

// reportTransitions reports each node's transition: a restart, key change or data replacement that has started and is
// not verified. It returns the repair for the first transition that can continue.
func (f *finder) transitions() (next *Repair) {
	order := roster.OrderOf(f.n)
	for _, ordinal := range network.InTransition(f.n) {
		pending := network.Transition(f.n, ordinal)
		switch observation := "has an unfinished " + transition.Of(pending).Noun; {
		case pending.Kind == v1alpha1.TransitionUpgrade: // reported with its upgrade
		case f.unknown(ordinal):
			f.add(TransitionPending, order.Name(ordinal), observation, remedy.Text("deferred while "+f.c.Units.Each[ordinal].Lacks))
		case pending.Stalled != "" && (f.c == nil || !plan.Unblocked(f.c, ordinal, pending)):
			f.add(TransitionPending, order.Name(ordinal), observation, network.Advice(f.n, pending.Stalled))
			if f.wanted.Has(order.ValidatorOf(ordinal)) && !f.halted() {
				f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(order.Name(ordinal)+" "+observation))
			}
			f.stalled = f.stalled || !roster.IsFollower(ordinal)
		case f.defers(f.resume(transition.Of(pending).Finisher)):
			f.add(TransitionPending, order.Name(ordinal), observation, deferralNote)
			f.stalled = f.stalled || !roster.IsFollower(ordinal)
		case transition.Of(pending).Trial && f.upgradeAwaitsUser():
			f.add(TransitionPending, order.Name(ordinal), observation, remedy.Text("deferred until "+f.o.Upgrades.Started+" is applied"))
		default:
			f.add(TransitionPending, order.Name(ordinal), observation, remedy.Text("repair: complete or roll back"))
			if next == nil && !control.Disabled("finish-transitions") {
				next = f.resume(transition.Of(pending).Finisher)
			}
		}
	}
	return next
}

// resumeRepair returns the repair that continues unfinished work with the named operation.
func (f *finder) resume(name string) *Repair {
	return &Repair{Operation: name, Wanted: int(network.Target(f.n, network.Facts{})), Resume: true}
}

func (f *finder) halted() bool { return f.c != nil && f.c.Halted() }

// reportStrategies reports StatefulSets whose update strategy is unsafe or left over from a run, such as one that would
// recreate a lost pod from an earlier revision. It returns whether a run can correct a strategy.
func (f *finder) strategies() (correctable bool) {
	states := f.c.Units
	if states.Unobserved() || len(network.InBlockingTransition(f.n)) > 0 {
		return false
	}
	planner := rollout.Of(f.n, states)
	pins, pauses := planner.Pins(), planner.Pauses(f.wanted)
	mayPin := f.n.Spec.Drift.Policy != v1alpha1.DriftReport || f.n.Spec.Drift.Rolls()
	var reported []string
	for _, ordinal := range states.AskedNodes() {
		state, workloadName := states.Each[ordinal], states.Order.Workload(ordinal).String()
		switch {
		case slices.Contains(reported, workloadName):
			continue
		case state.OverrideEnded():
			f.add(StrategyOverridden, workloadName, "still has the OnDelete strategy that a run set", remedy.Text("repair: restore the partition"))
			correctable = true
		case f.n.Spec.Drift.Templates != "" && states.Order.Editable(ordinal) &&
			slices.Contains(pauses, workload.SetPlan{Node: ordinal, Strategy: workload.Pause}):
			f.add(RolloutUnpaused, workloadName, "would restart its pods without a quorum check if its pod template changed",
				remedy.Text("repair: pause the rollout"))
			correctable = true
		case !planner.Exposed(ordinal):
			continue
		case slices.Contains(pins, workload.SetPlan{Node: ordinal, Strategy: workload.Pin}) && mayPin:
			f.add(MixedRevisions, workloadName, "would recreate a lost pod from an earlier revision, because a pod is not ready or not updated",
				remedy.Text("repair: set OnDelete until all pods are ready"))
			correctable = true
		default:
			f.add(MixedRevisions, workloadName, "would recreate pod "+state.Pod.Name+" from an earlier revision if it were lost",
				remedy.New("not repaired: run %s", f.roll(states.AskedNodes())))
		}
		reported = append(reported, workloadName)
	}
	return correctable
}

// upgradeAwaitsUser reports whether the chain is halted in an upgrade that has stalled. No restart can be verified
// without blocks. Attempting one would hide the upgrade's error, and hold the lock that the user needs to fix it.
func (f *finder) upgradeAwaitsUser() bool {
	upgrades, started := f.o.Upgrades, f.n.Status.Upgrades
	return upgrades.Remaining != "" && !upgrades.Actionable && len(started) > 0 &&
		!started[0].Applied && (f.c == nil || f.halted())
}
