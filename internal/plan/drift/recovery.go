package drift

import (
	"fmt"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

const (
	// Diverged is the kind for a node that has computed another app hash than the chain.
	Diverged = Kind(census.ReasonDiverged)
	// HaltHeightPending is the kind for nodes whose halt height does not match spec.upgrades.
	HaltHeightPending Kind = "HaltHeightPending"
)

// diverged reports a node with a wrong app hash, and returns whether that explains the validator's state. It is
// never repaired automatically, because only a user can decide which node's data is right.
func (f *finder) diverged(v *census.Validator, name string) bool {
	if v.Divergence == "" {
		return false
	}
	f.report(Diverged, name, "has diverged: "+v.Divergence, f.c.Subject(f.n, *v).Finding(census.Verdict{Reason: census.ReasonDiverged}))
	f.scaleUpBlockers = append(f.scaleUpBlockers, remedy.Text(name+" has diverged"))
	return v.Member != nil
}

// haltHeight reports nodes that lack the halt height of spec.upgrades, or keep a cancelled one. urgent is true if
// that height is not above the height of the next upgrade.
func (f *finder) haltHeight() (urgent, repairable bool) {
	if f.c == nil {
		return false, false
	}
	h := plan.PendingHaltHeight(f.n, f.c, f.wanted)
	late := h.RefuseLate(f.n, f.c)
	if h.Empty() && late == nil {
		return false, false
	}
	found, answer := fmt.Sprintf("lacks halt height %d in a pod or a pod template",
		max(h.Height, h.Abandoned)), remedy.Text("repair: set it, and restart one validator at a time")
	switch {
	case late != nil:
		answer = remedy.Text("repair: remove it from the other validators, because too little time is left")
	case h.Height == 0:
		found, answer = "has a halt height without an entry in spec.upgrades", remedy.Text("repair: remove it, and restart one validator at a time")
	}
	failed := f.failed(h.Pods)
	if h.Urgent() { // only a template that is known to fail ends it
		failed = rollout.Of(f.n, f.c.Units).FailedBefore(h.Pods...)
	}
	switch refusal := f.o.Upgrades.HaltRefusal; {
	case h.Empty():
		answer = remedy.New("not repaired: %s", fault.Message(late))
	case !refusal.Empty() && h.Height > 0:
		answer = remedy.New("not repaired: %s", refusal)
	case f.stalled && !h.Urgent() ||
		len(h.Templates) == 0 && failed:
		answer = remedy.New("not repaired: a restart has failed; fix its cause, then run %s", f.roll(h.Pods))
	default:
		repairable = true
	}
	f.add(HaltHeightPending, f.n.Kind+" "+f.n.Name, found, answer)
	return max(h.Height, h.Abandoned) <= f.o.Upgrades.Height, repairable
}

// blockedByHalt reports whether a change of the validator set could only wait for blocks, while holding the lock
// that a recovery needs. It is false if the change starts missing pods, or takes over from a run that has died.
func (f *finder) blockedByHalt(r *Repair) bool {
	return f.halted() && r.Changes > 0 && !network.Died(f.n.Status.LastOperation) &&
		len(plan.MissingPods(f.n, f.c.Units, f.wanted)) == 0
}
