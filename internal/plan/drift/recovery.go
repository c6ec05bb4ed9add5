package drift

import (
	"fmt"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

const (
	// Diverged is the kind of drift in which a node has computed another app hash than the chain.
	Diverged = census.ReasonDiverged
	// HaltHeightPending is the kind of drift in which the nodes' halt height does not match spec.upgrades.
	HaltHeightPending diag.Reason = v1alpha1.ReasonHaltHeightPending
)

// reportDivergence reports a node with a wrong app hash, and returns true if the validator needs no further checks. A
// divergence is never repaired automatically, because only a user can decide which node's data is right.
func (f *finder) reportDivergence(validator *census.Validator, name string) bool {
	if validator.Divergence == "" {
		return false
	}
	f.addForUser(Diverged, name, "has diverged: "+validator.Divergence,
		f.observed.FindingSubject(f.vnet, *validator).Finding(census.Verdict{Reason: census.ReasonDiverged}))
	f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" has diverged"))
	return validator.SetEntry != nil
}

// reportHaltHeight reports nodes that lack the halt height from spec.upgrades, or still have a halt height that was
// canceled.
//
// beforeUpgrade is true if the nodes must be corrected before the next upgrade starts. That is the case if the halt
// height is at or below the upgrade's height. repairable is true if a rolling restart can correct the nodes now.
func (f *finder) reportHaltHeight() (beforeUpgrade, repairable bool) {
	if f.observed == nil {
		return false, false
	}
	change := plan.PendingHaltHeight(f.vnet, f.observed, f.desired)
	tooLateErr := change.CheckNotTooLate(f.vnet, f.observed)
	if change.Empty() && tooLateErr == nil {
		return false, false
	}
	observation := fmt.Sprintf("lacks halt height %d in a pod or a pod template", max(change.Height, change.AbandonedHeight))
	action := remedy.Text("repair: set it, and restart one validator at a time")
	switch {
	case tooLateErr != nil:
		action = remedy.Text("repair: remove it from the other validators, because too little time is left")
	case change.Height == 0:
		observation, action = "has a halt height without an entry in spec.upgrades", remedy.Text("repair: remove it, and restart one validator at a time")
	}
	failed := f.templateHasFailed(change.PodsToRestart)
	if change.IsUrgent() { // an urgent change is given up only if the template is known to fail
		failed = rollout.NewPlanner(f.vnet, f.observed.NodeStates).HasFailedTemplate(change.PodsToRestart...)
	}
	switch refusal := f.options.Upgrades.HaltRefusal; {
	case change.Empty():
		action = remedy.New("not repaired: %s", fault.Message(tooLateErr))
	case !refusal.IsEmpty() && change.Height > 0:
		action = remedy.New("not repaired: %s", refusal)
	case f.hasStalledTransition && !change.IsUrgent() ||
		len(change.TemplatesToEdit) == 0 && failed:
		action = remedy.New("not repaired: a restart has failed; fix its cause, then run %s", f.rollCommand(change.PodsToRestart))
	default:
		repairable = true
	}
	f.add(HaltHeightPending, f.vnet.Kind+" "+f.vnet.Name, observation, action)
	return max(change.Height, change.AbandonedHeight) <= f.options.Upgrades.Height, repairable
}

// blockedByHalt reports whether a repair must not start because the chain is halted. A change of the validator set
// would only wait for blocks, while holding the lock that a recovery needs. The result is false if the repair starts
// missing pods, or takes over from a run that has died.
func (f *finder) blockedByHalt(repair *Repair) bool {
	return f.isHalted() && repair.Changes > 0 && !network.HasRunDied(f.vnet.Status.LastOperation) &&
		len(plan.MissingPods(f.vnet, f.observed.NodeStates, f.desired)) == 0
}
