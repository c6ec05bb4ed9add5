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

// Upgrades is the state of the chain's upgrades.
type Upgrades struct {
	// Planned names the chain's next upgrade, at Height; empty if there is none. Due is true when a
	// run must start for it now.
	Planned string
	Height  int64
	Due     bool
	// Below is true if no census could be taken, and the nodes that respond are still below Height.
	Below bool
	// Started names an incomplete upgrade, and Remaining describes what is left to do. Actionable is true if a run
	// can make progress on it.
	Started, Remaining string
	Actionable         bool
	// HaltRefusal is why the next halt height of spec.upgrades must not be set; empty if it may.
	HaltRefusal remedy.Advice
	// Hold explains why a pending pod template may be meant for an upgrade that the chain has not planned yet. It
	// is empty otherwise.
	Hold string
	// Trying is the image of an entry of spec.upgrades whose advance test has no result yet.
	Trying string
}

// accepted reports the unfinished work that a user has requested, and returns the repair that continues it. Such
// work is finished under every drift policy.
func (f *finder) accepted() (next *Repair) {
	u, next := f.o.Upgrades, f.transitions()
	roll, upgrade := f.resume(operation.Roll), f.resume(operation.Upgrade)
	mayRoll := next == nil && f.awaitedCluster() == ""
	if u.Remaining != "" {
		answer := remedy.Text("not repaired: check that node and its pod template")
		if u.Actionable && f.defers(upgrade) {
			answer, u.Actionable = deferralNote, false
		} else if u.Actionable {
			answer = remedy.Text("repair: complete the upgrade")
		}
		f.add(UpgradeIncomplete, u.Started, "is incomplete: "+u.Remaining, answer)
	}
	urgent, repairable := f.haltHeight()
	if repairable && mayRoll && !f.defers(roll) {
		next = roll
	}
	// An upgrade would hold the lock that the roll needs.
	if u.Due && !urgent && !f.defers(upgrade) ||
		u.Actionable {
		return upgrade
	}
	if f.c != nil && (f.strategies() || len(f.heldBack) > 0) &&
		mayRoll && !f.defers(roll) {
		next = roll
	}
	return next
}

// precedes reports whether unfinished requested work runs before the repair of the validator set. On a halted
// chain the repair goes first, because nothing can be verified until the pods are back. Work that was refused
// alternates with the repair, which may restore the voting power that it needs.
func (f *finder) precedes(accepted *Repair) bool {
	if f.Repair == nil || operation.Of(accepted.Operation).WaitsForHeight {
		return true
	}
	yields := f.lastFailed(accepted.Operation, fault.Refused) && f.backoff(f.Repair) == 0
	return !f.halted() && !yields
}

// lastFailed reports whether the last operation is of a type, and has failed with a code.
func (f *finder) lastFailed(name string, code fault.Code) bool {
	op, stalled := f.n.Status.LastOperation, meta.FindStatusCondition(f.n.Status.Conditions, v1alpha1.ConditionStalled)
	return op != nil && op.Type == name && op.Phase == v1alpha1.OperationFailed &&
		stalled != nil && stalled.Reason == code.String()
}

// transitions reports each node's transition: a restart, key change or data replacement that has started and is
// not verified. It returns the repair for the first transition that can continue.
func (f *finder) transitions() (next *Repair) {
	order := roster.OrderOf(f.n)
	for _, o := range network.InTransition(f.n) {
		t := network.Transition(f.n, o)
		switch found := "has an unfinished " + transition.Of(t).Noun; {
		case t.Kind == v1alpha1.TransitionUpgrade: // reported with its upgrade
		case f.unknown(o):
			f.add(TransitionPending, order.Name(o), found, remedy.Text("deferred while "+f.c.Units.Each[o].Lacks))
		case t.Stalled != "" && (f.c == nil || !plan.Unblocked(f.c, o, t)):
			f.add(TransitionPending, order.Name(o), found, network.Advice(f.n, t.Stalled))
			if f.wanted.Has(order.ValidatorOf(o)) && !f.halted() {
				f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(order.Name(o)+" "+found))
			}
			f.stalled = f.stalled || !roster.IsFollower(o)
		case f.defers(f.resume(transition.Of(t).Finisher)):
			f.add(TransitionPending, order.Name(o), found, deferralNote)
			f.stalled = f.stalled || !roster.IsFollower(o)
		case transition.Of(t).Trial && f.upgradeAwaitsUser():
			f.add(TransitionPending, order.Name(o), found, remedy.Text("deferred until "+f.o.Upgrades.Started+" is applied"))
		default:
			f.add(TransitionPending, order.Name(o), found, remedy.Text("repair: complete or roll back"))
			if next == nil && !control.Disabled("finish-transitions") {
				next = f.resume(transition.Of(t).Finisher)
			}
		}
	}
	return next
}

func (f *finder) resume(name string) *Repair {
	return &Repair{Operation: name, Wanted: int(network.Target(f.n, network.Facts{})), Resume: true}
}

func (f *finder) halted() bool { return f.c != nil && f.c.Halted() }

// strategies reports StatefulSets whose update strategy is unsafe or left over from a run, such as one that would
// recreate a lost pod from an earlier revision. It returns whether a run can correct a strategy.
func (f *finder) strategies() (correctable bool) {
	units := f.c.Units
	if units.Unobserved() || len(network.InBlockingTransition(f.n)) > 0 {
		return false
	}
	facts := rollout.Of(f.n, units)
	pins, pauses := facts.Pins(), facts.Pauses(f.wanted)
	mayPin := f.n.Spec.Drift.Policy != v1alpha1.DriftReport || f.n.Spec.Drift.Rolls()
	var reported []string
	for _, o := range units.AskedNodes() {
		unit, set := units.Each[o], units.Order.Workload(o).String()
		switch {
		case slices.Contains(reported, set):
			continue
		case unit.OverrideEnded():
			f.add(StrategyOverridden, set, "still has the OnDelete strategy that a run set", remedy.Text("repair: restore the partition"))
			correctable = true
		case f.n.Spec.Drift.Templates != "" && units.Order.Editable(o) &&
			slices.Contains(pauses, workload.SetPlan{Node: o, Strategy: workload.Pause}):
			f.add(RolloutUnpaused, set, "would restart its pods without a quorum check if its pod template changed",
				remedy.Text("repair: pause the rollout"))
			correctable = true
		case !facts.Exposed(o):
			continue
		case slices.Contains(pins, workload.SetPlan{Node: o, Strategy: workload.Pin}) && mayPin:
			f.add(MixedRevisions, set, "would recreate a lost pod from an earlier revision, because a pod is not ready or not updated",
				remedy.Text("repair: set OnDelete until all pods are ready"))
			correctable = true
		default:
			f.add(MixedRevisions, set, "would recreate pod "+unit.Pod.Name+" from an earlier revision if it were lost",
				remedy.New("not repaired: run %s", f.roll(units.AskedNodes())))
		}
		reported = append(reported, set)
	}
	return correctable
}

// upgradeAwaitsUser reports whether the chain is halted in an upgrade that has stalled. No restart can be verified
// without blocks. Attempting one would hide the upgrade's error, and hold the lock that the user needs to fix it.
func (f *finder) upgradeAwaitsUser() bool {
	u, started := f.o.Upgrades, f.n.Status.Upgrades
	return u.Remaining != "" && !u.Actionable && len(started) > 0 &&
		!started[0].Applied && (f.c == nil || f.halted())
}
