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

// The number of validators can be changed in two places: in the ValidatorNetwork, and by scaling the StatefulSet
// directly. This file decides which number counts when they differ.

// determineTarget decides which validators the network should have, from the desired count, the StatefulSet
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
		} else if request := network.DesiredFor(f.n, facts); request.New != nil {
			f.desiredChanged(request, desired, running)
		}
	}
	f.wanted = f.first(f.Target)
	f.membership()
	if !f.needed {
		return
	}
	runningNow, afterRepair := f.first(running), f.first(desired)
	for _, ordinal := range runningNow.Without(afterRepair).And(afterRepair.Without(runningNow)) {
		if f.wanted.Has(ordinal) {
			f.up[ordinal] = true
		} else {
			f.down[ordinal] = true
		}
	}
}

// firstValidators returns the first count validators in the network's order. If the network has fewer validators, it
// returns all of them, and blocks a scale-up.
func (f *finder) first(count int) roster.Ordinals {
	validators, err := f.order.First(count)
	if err != nil && !slices.Contains(f.scaleUpBlockers, fault.Message(err)) {
		f.scaleUpBlockers = append(f.scaleUpBlockers, fault.Message(err))
	}
	return validators
}

// reportDesiredCountChange reports a desired count that was changed since the last operation.
func (f *finder) desiredChanged(request network.Desired, desired, running int) {
	changedBy := "since the last operation"
	if request.New != nil {
		changedBy = "by " + request.New.Name
	}
	f.add(Wish, f.n.Kind+" "+f.n.Name, fmt.Sprintf("has a desired count of %d, changed %s, but %d validators are running", desired, changedBy, running),
		f.actionByPolicy(fmt.Sprintf("repair: scale to %d", desired)))
	f.needed = true
}

// reportScaled reports a StatefulSet whose replica count differs from the desired count.
func (f *finder) reportScaled(request network.Desired, desired, running int) {
	f.needed = true
	if f.desiredIsNewer(request) {
		f.desiredChanged(request, desired, running)
		return
	}
	scaledBy, deliberate := network.Scaler(f.c.Units.Set)
	set := "StatefulSet " + f.n.Spec.Workload.StatefulSet
	safety := f.n.Spec.Safety
	scaleBack := fmt.Sprintf("repair: scale to %d", desired)
	switch {
	case running < int(safety.MinValidators):
		f.add(OutOfBounds, set, fmt.Sprintf("was scaled from %d to %d by %s, below the minimum of %d", desired, running, scaledBy, safety.MinValidators),
			f.actionByPolicy(scaleBack))
	case !f.keepsQuorum():
		f.add(OutOfBounds, set, fmt.Sprintf("was scaled from %d to %d by %s, and the remaining validators have no quorum", desired, running, scaledBy),
			f.actionByPolicy(scaleBack+" to restore the quorum"))
	case running > int(safety.MaxValidators):
		f.add(OutOfBounds, set, fmt.Sprintf("was scaled from %d to %d by %s, above the maximum of %d", desired, running, scaledBy, safety.MaxValidators),
			f.actionByPolicy(scaleBack))
	case !deliberate && (f.n.Status.Wanted > 0 || f.n.Status.LastOperation != nil): // before the first operation, the replicas are the initial count
		f.add(Replicas, set, fmt.Sprintf("was set from %d to %d by %s, which may have reapplied an old count; to change the count, scale the ValidatorNetwork", desired, running, scaledBy), f.actionByPolicy(scaleBack))
	case f.n.Spec.Drift.Policy == v1alpha1.DriftRestore, running < desired && safety.ProtectDelegations: // adopting a lower count would unstake
		f.add(Replicas, set, fmt.Sprintf("was scaled from %d to %d by %s", desired, running, scaledBy), f.actionByPolicy(scaleBack))
	default:
		f.Target = running
		f.add(Replicas, set, fmt.Sprintf("was scaled from %d to %d by %s", desired, running, scaledBy),
			f.actionByPolicy(fmt.Sprintf("adopt: the desired count becomes %d", running)))
	}
}

// desiredIsNewer reports whether the desired count was set after the StatefulSet was last scaled. The later change
// is taken as the user's intent.
func (f *finder) desiredIsNewer(request network.Desired) bool {
	if request.New != nil {
		return true
	}
	desired := request.Wanted
	if desired == 0 {
		return false // no count was requested
	}
	if lastSetReplicas, ok := workload.Ordered(f.c.Units.Set); ok && f.n.Status.Wanted > 0 {
		return f.order.Count(lastSetReplicas) != int(desired) // if Rollcall has applied this count, the scaling came later
	}
	// If the last run that scaled the StatefulSet applied this count, the current replicas were set later.
	scalerToken, err := strconv.ParseInt(f.c.Units.Set.Annotations[workload.TokenAnnotation], 10, 64)
	for _, op := range network.Operations(f.n) {
		if err == nil && op.Token == scalerToken && op.Validators == desired {
			return false
		}
	}
	if lastCount := Settled(f.n); lastCount > 0 {
		return int(desired) != lastCount
	}
	return f.n.Generation > 1 && f.n.Status.ObservedGeneration < f.n.Generation
}

// keepsQuorum reports whether the chain continues without the pods that were scaled away, both with the
// present consensus set and with the bonded validators that are about to enter it.
func (f *finder) keepsQuorum() bool {
	current, countOnlyReady := f.c.Power, f.c.Halted() && f.c.Running() < f.Target
	var entering quorum.Power
	for _, validator := range f.c.Validators {
		switch expectsPod := f.c.Units.Each[validator.Ordinal].Asked; {
		case validator.Member == nil && validator.Record.Status == chain.Bonded && !control.Disabled("scaled-away-while-joining"):
			entering.Total += validator.Record.Power
			if expectsPod {
				entering.Live += validator.Record.Power
			}
		case (!expectsPod || countOnlyReady && !workload.Ready(validator.Pod)) &&
			validator.Member != nil && f.c.Alive(validator.Identity.Address):
			current.Live -= validator.Member.Power // the recent commits still have its signatures
		}
	}
	return current.OK() && quorum.Power{Total: current.Total + entering.Total, Live: current.Live + entering.Live}.OK()
}

// LastSuccessfulCount returns the validator count after the last successful operation; 0 if there is none.
func Settled(vnet *v1alpha1.ValidatorNetwork) int {
	for _, op := range network.Operations(vnet) {
		if op.Phase == v1alpha1.OperationSucceeded && op.Type != "restore-state" {
			return int(op.Validators)
		}
	}
	return 0
}

// isScaledToZero reports whether a user has scaled the whole chain to zero, for example to suspend or reset it. Any
// node that still responds is in a terminating pod.
func (f *finder) stopping() bool {
	states := f.c.Units
	return states.Set != nil && workload.Replicas(states.Set) == 0 && len(f.c.Witnesses)+len(states.Order.Further()) == 0
}

// repairExcessiveScaleDown returns the repair for a StatefulSet that was scaled down so far that the chain cannot be
// queried, or nil. A StatefulSet with no replicas is assumed to be stopped on purpose.
func (f *finder) scaledAway() *Repair {
	states := f.o.Units
	if states == nil || states.Set == nil || len(states.Asked()) == 0 ||
		f.n.Spec.Drift.Policy == v1alpha1.DriftReport || control.Disabled("restore-without-census") {
		return nil
	}
	desired, err := states.Order.First(f.Target)
	missing := plan.MissingPods(f.n, states, desired)
	tooFew := len(states.Asked()) < int(f.n.Spec.Safety.MinValidators) || plan.HoldAThird(f.n, missing, desired)
	if err != nil || !tooFew || len(missing) == 0 ||
		len(missing) > f.o.Budget || len(missing.Without(states.After(desired))) > 0 {
		return nil
	}
	scaledBy, _ := network.Scaler(states.Set)
	f.add(OutOfBounds, "StatefulSet "+states.Set.Name, fmt.Sprintf("was scaled to %d by %s, and no remaining node follows the chain",
		len(states.Asked()), scaledBy), remedy.New("repair: scale to %d", f.Target))
	return &Repair{Operation: operation.ScaleUp, Wanted: f.Target, Changes: len(missing)}
}
