package drift

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// target decides which validators the network should have, from the desired count, the StatefulSet
// and the policy.
func (f *finder) target() {
	running := f.c.Running()
	facts := network.Facts{Runs: int32(running), Token: f.o.Token}
	desired := int(network.Target(f.n, facts))
	f.Target = desired
	if f.reportUnverifiedOrder(network.DesiredFor(f.n, facts), desired, running) {
		return
	}
	if desired != running {
		if f.c.Units.Set != nil {
			f.reportScaled(network.DesiredFor(f.n, facts), desired, running)
		} else if asked := network.DesiredFor(f.n, facts); asked.New != nil {
			f.desiredChanged(asked, desired, running)
		}
	}
	f.wanted = f.first(f.Target)
	f.membership()
	if !f.needed {
		return
	}
	now, then := f.first(running), f.first(desired)
	for _, o := range now.Without(then).And(then.Without(now)) {
		if f.wanted.Has(o) {
			f.up[o] = true
		} else {
			f.down[o] = true
		}
	}
}

// first returns the first count validators in the network's order. If there are fewer, it returns all, and blocks
// a scale-up.
func (f *finder) first(count int) roster.Ordinals {
	w, err := f.order.First(count)
	if err != nil && !slices.Contains(f.scaleUpBlockers, fault.Message(err)) {
		f.scaleUpBlockers = append(f.scaleUpBlockers, fault.Message(err))
	}
	return w
}

// desiredChanged reports a desired count that was changed since the last operation.
func (f *finder) desiredChanged(asked network.Desired, desired, running int) {
	since := "since the last operation"
	if asked.New != nil {
		since = "by " + asked.New.Name
	}
	f.add(Wish, f.n.Kind+" "+f.n.Name, fmt.Sprintf("has a desired count of %d, changed %s, but %d validators are running", desired, since, running), f.actionByPolicy(fmt.Sprintf("repair: scale to %d", desired)))
	f.needed = true
}

// reportScaled reports a StatefulSet whose replica count differs from the desired count.
func (f *finder) reportScaled(asked network.Desired, desired, running int) {
	f.needed = true
	if f.desiredIsNewer(asked) {
		f.desiredChanged(asked, desired, running)
		return
	}
	by, deliberate := network.Scaler(f.c.Units.Set)
	set := "StatefulSet " + f.n.Spec.Workload.StatefulSet
	safety := f.n.Spec.Safety
	to := fmt.Sprintf("repair: scale to %d", desired)
	switch {
	case running < int(safety.MinValidators):
		f.add(OutOfBounds, set, fmt.Sprintf("was scaled from %d to %d by %s, below the minimum of %d", desired, running, by, safety.MinValidators), f.actionByPolicy(to))
	case !f.keepsQuorum():
		f.add(OutOfBounds, set, fmt.Sprintf("was scaled from %d to %d by %s, and the remaining validators have no quorum", desired, running, by), f.actionByPolicy(to+" to restore the quorum"))
	case running > int(safety.MaxValidators):
		f.add(OutOfBounds, set, fmt.Sprintf("was scaled from %d to %d by %s, above the maximum of %d", desired, running, by, safety.MaxValidators), f.actionByPolicy(to))
	case !deliberate && (f.n.Status.Wanted > 0 || f.n.Status.LastOperation != nil): // before the first operation, the replicas are the initial count
		f.add(Replicas, set, fmt.Sprintf("was set from %d to %d by %s, which may have reapplied an old count; to change the count, scale the ValidatorNetwork", desired, running, by), f.actionByPolicy(to))
	case f.n.Spec.Drift.Policy == v1alpha1.DriftRestore, running < desired && safety.ProtectDelegations: // no repair may unstake
		f.add(Replicas, set, fmt.Sprintf("was scaled from %d to %d by %s", desired, running, by), f.actionByPolicy(to))
	default:
		f.Target = running
		f.add(Replicas, set, fmt.Sprintf("was scaled from %d to %d by %s", desired, running, by), f.actionByPolicy(fmt.Sprintf("adopt: the desired count becomes %d", running)))
	}
}

// desiredIsNewer reports whether the desired count was set after the StatefulSet was last scaled. The later change
// is taken as the user's intent.
func (f *finder) desiredIsNewer(asked network.Desired) bool {
	if asked.New != nil {
		return true
	}
	desired := asked.Wanted
	if desired == 0 {
		return false // no count was requested
	}
	if ordered, ok := workload.Ordered(f.c.Units.Set); ok && f.n.Status.Wanted > 0 {
		return f.order.Count(ordered) != int(desired) // if Rollcall has applied this count, the scaling came later
	}
	// If the last run that scaled the StatefulSet applied this count, the current replicas were set later.
	scaler, err := strconv.ParseInt(f.c.Units.Set.Annotations[workload.TokenAnnotation], 10, 64)
	for _, op := range network.Operations(f.n) {
		if err == nil && op.Token == scaler && op.Validators == desired {
			return false
		}
	}
	if settled := Settled(f.n); settled > 0 {
		return int(desired) != settled
	}
	return f.n.Generation > 1 && f.n.Status.ObservedGeneration < f.n.Generation
}

// keepsQuorum reports whether the chain continues without the pods that were scaled away, both with the
// present consensus set and with the bonded validators that are about to enter it.
func (f *finder) keepsQuorum() bool {
	now, needsAll := f.c.Power, f.c.Halted() && f.c.Running() < f.Target
	var entering quorum.Power
	for _, v := range f.c.Validators {
		switch asked := f.c.Units.Each[v.Ordinal].Asked; {
		case v.Member == nil && v.Record.Status == chain.Bonded && !control.Disabled("scaled-away-while-joining"):
			entering.Total += v.Record.Power
			if asked {
				entering.Live += v.Record.Power
			}
		case (!asked || needsAll && !workload.Ready(v.Pod)) &&
			v.Member != nil && f.c.Alive(v.Identity.Address):
			now.Live -= v.Member.Power // the recent commits still have its signatures
		}
	}
	return now.OK() && quorum.Power{Total: now.Total + entering.Total, Live: now.Live + entering.Live}.OK()
}

// Settled returns the validator count after the last successful operation; 0 if there is none.
func Settled(n *v1alpha1.ValidatorNetwork) int {
	for _, op := range network.Operations(n) {
		if op.Phase == v1alpha1.OperationSucceeded && op.Type != "restore-state" {
			return int(op.Validators)
		}
	}
	return 0
}

// stopping reports whether a user has scaled the whole chain to zero, as for a pause or a reset. The nodes then
// respond only because their pods are still terminating.
func (f *finder) stopping() bool {
	u := f.c.Units
	return u.Set != nil && workload.Replicas(u.Set) == 0 && len(f.c.Witnesses)+len(u.Order.Further()) == 0
}

// scaledAway returns the repair for a StatefulSet that was scaled down so far that the chain cannot be queried, or
// nil. A StatefulSet with no replicas is assumed to be stopped on purpose.
func (f *finder) scaledAway() *Repair {
	u := f.o.Units
	if u == nil || u.Set == nil || len(u.Asked()) == 0 ||
		f.n.Spec.Drift.Policy == v1alpha1.DriftReport || control.Disabled("restore-without-census") {
		return nil
	}
	wanted, err := u.Order.First(f.Target)
	missing := plan.MissingPods(f.n, u, wanted)
	tooFew := len(u.Asked()) < int(f.n.Spec.Safety.MinValidators) || plan.HoldAThird(f.n, missing, wanted)
	if err != nil || !tooFew || len(missing) == 0 ||
		len(missing) > f.o.Budget || len(missing.Without(u.After(wanted))) > 0 {
		return nil
	}
	by, _ := network.Scaler(u.Set)
	f.add(OutOfBounds, "StatefulSet "+u.Set.Name, fmt.Sprintf("was scaled to %d by %s, and no remaining node follows the chain",
		len(u.Asked()), by), remedy.New("repair: scale to %d", f.Target))
	return &Repair{Operation: operation.ScaleUp, Wanted: f.Target, Changes: len(missing)}
}
