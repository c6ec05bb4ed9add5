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
	is := f.c.Running()
	facts := network.Facts{Runs: int32(is), Token: f.o.Token}
	desired := int(network.Target(f.n, facts))
	f.Target = desired
	if f.unverified(network.DesiredFor(f.n, facts), desired, is) {
		return
	}
	if desired != is {
		if f.c.Units.Set != nil {
			f.scaled(network.DesiredFor(f.n, facts), desired, is)
		} else if asked := network.DesiredFor(f.n, facts); asked.New != nil {
			f.desiredChanged(asked, desired, is)
		}
	}
	f.wanted = f.first(f.Target)
	f.membership()
	if !f.needed {
		return
	}
	now, then := f.first(is), f.first(desired)
	for _, o := range now.Without(then).And(then.Without(now)) {
		if f.wanted.Has(o) {
			f.up[o] = true
		} else {
			f.down[o] = true
		}
	}
}

// first returns so many validators, or all if there are fewer.
func (f *finder) first(count int) roster.Ordinals {
	w, err := f.order.First(count)
	if err != nil && !slices.Contains(f.stops, fault.Message(err)) {
		f.stops = append(f.stops, fault.Message(err))
	}
	return w
}

// desiredChanged reports a desired count that was changed since the last operation.
func (f *finder) desiredChanged(asked network.Desired, desired, is int) {
	since := "since the last operation"
	if asked.New != nil {
		since = "by " + asked.New.Name
	}
	f.add(Wish, f.n.Kind+" "+f.n.Name, fmt.Sprintf("has a desired count of %d, changed %s, but %d validators are running", desired, since, is), f.answer(fmt.Sprintf("repair: scale to %d", desired)))
	f.needed = true
}

// scaled tells of a StatefulSet whose number isn't the wanted one.
func (f *finder) scaled(asked network.Desired, desired, is int) {
	f.needed = true
	if f.desiredIsNewer(asked) {
		f.desiredChanged(asked, desired, is)
		return
	}
	by, means := network.Scaler(f.c.Units.Set)
	set := "StatefulSet " + f.n.Spec.Workload.StatefulSet
	safety := f.n.Spec.Safety
	to := fmt.Sprintf("repair: scale to %d", desired)
	switch {
	case is < int(safety.MinValidators):
		f.add(OutOfBounds, set, fmt.Sprintf("was scaled from %d to %d by %s, below the minimum of %d", desired, is, by, safety.MinValidators), f.answer(to))
	case !f.bearable():
		f.add(OutOfBounds, set, fmt.Sprintf("was scaled from %d to %d by %s, and the remaining validators have no quorum", desired, is, by), f.answer(to+" to restore the quorum"))
	case is > int(safety.MaxValidators):
		f.add(OutOfBounds, set, fmt.Sprintf("was scaled from %d to %d by %s, above the maximum of %d", desired, is, by, safety.MaxValidators), f.answer(to))
	case !means && (f.n.Status.Wanted > 0 || f.n.Status.LastOperation != nil): // before that, it is what the network was made with
		f.add(Replicas, set, fmt.Sprintf("was set from %d to %d by %s, which may have reapplied an old count; to change the count, scale the ValidatorNetwork", desired, is, by), f.answer(to))
	case f.n.Spec.Drift.Policy == v1alpha1.DriftRestore, is < desired && safety.ProtectDelegations: // no repair may unstake
		f.add(Replicas, set, fmt.Sprintf("was scaled from %d to %d by %s", desired, is, by), f.answer(to))
	default:
		f.Target = is
		f.add(Replicas, set, fmt.Sprintf("was scaled from %d to %d by %s", desired, is, by), f.answer(fmt.Sprintf("adopt: the desired count becomes %d", is)))
	}
}

// desiredIsNewer reports whether the desired count was set after the StatefulSet was scaled last: what
// changed last is what somebody wants.
func (f *finder) desiredIsNewer(asked network.Desired) bool {
	if asked.New != nil {
		return true
	}
	desired := asked.Wanted
	if desired == 0 {
		return false // nobody has said one
	}
	if ordered, ok := workload.Ordered(f.c.Units.Set); ok && f.n.Status.Wanted > 0 {
		return f.order.Count(ordered) != int(desired) // if it was brought there, what is there now came later
	}
	// The run that scaled last wanted this very number: what is there now came later.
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

// bearable reports whether the chain continues without the pods that were scaled away, both with the
// present consensus set and with the bonded validators that are about to enter it.
func (f *finder) bearable() bool {
	now, needsAll := f.c.Power, f.c.Halted() && f.c.Running() < f.Target
	var entering quorum.Power
	for _, v := range f.c.Validators {
		switch asked := f.c.Units.Each[v.Ordinal].Asked; {
		case v.Member == nil && v.Record.Status == chain.Bonded && !control.Disabled("scaled-away-while-joining"):
			if entering.Total += v.Record.Power; asked {
				entering.Live += v.Record.Power
			}
		case (!asked || needsAll && !workload.Ready(v.Pod)) && v.Member != nil && f.c.Alive(v.Identity.Address):
			now.Live -= v.Member.Power // the recent commits still have its signatures
		}
	}
	return now.OK() && quorum.Power{Total: now.Total + entering.Total, Live: now.Live + entering.Live}.OK()
}

// Settled is the number of validators that the newest operation that succeeded
// left; 0 when none is known.
func Settled(n *v1alpha1.ValidatorNetwork) int {
	for _, op := range network.Operations(n) {
		if op.Phase == v1alpha1.OperationSucceeded && op.Type != "restore-state" {
			return int(op.Validators)
		}
	}
	return 0
}

// stopping reports whether a user has stopped the whole chain, as for a pause or a reset. The census is then possible
// only because the pods have yet to terminate.
func (f *finder) stopping() bool {
	u := f.c.Units
	return u.Set != nil && workload.Replicas(u.Set) == 0 && len(f.c.Witnesses)+len(u.Order.Further()) == 0
}

// scaledAway returns the repair of a StatefulSet whose remaining nodes are too few for a census, or nil.
// A StatefulSet without replicas was stopped on purpose.
func (f *finder) scaledAway() *Repair {
	u := f.o.Units
	if u == nil || u.Set == nil || len(u.Asked()) == 0 || f.n.Spec.Drift.Policy == v1alpha1.DriftReport || control.Disabled("restore-without-census") {
		return nil
	}
	wanted, err := u.Order.First(f.Target)
	missing := plan.MissingPods(f.n, u, wanted)
	tooFew := len(u.Asked()) < int(f.n.Spec.Safety.MinValidators) || plan.HoldAThird(f.n, missing, wanted)
	if err != nil || !tooFew || len(missing) == 0 || len(missing) > f.o.Budget || len(missing.Without(u.After(wanted))) > 0 {
		return nil
	}
	by, _ := network.Scaler(u.Set)
	f.add(OutOfBounds, "StatefulSet "+u.Set.Name, fmt.Sprintf("was scaled to %d by %s, and no remaining node follows the chain",
		len(u.Asked()), by), remedy.New("repair: scale to %d", f.Target))
	return &Repair{Operation: operation.ScaleUp, Wanted: f.Target, Changes: len(missing)}
}
