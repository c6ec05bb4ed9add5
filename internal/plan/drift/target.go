package drift

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// The number of validators can be changed in two places: in the ValidatorNetwork, and by scaling the StatefulSet
// directly. This file decides which number counts when they differ.

// determineTarget decides which validators the network should have, from the desired count, the StatefulSet
// and the policy.
func (f *finder) determineTarget() {
	running := f.observed.CurrentValidatorCount()
	countInputs := network.CountInputs{RunningValidators: int32(running), LockToken: f.options.Token}
	desired := int(network.TargetCount(f.vnet, countInputs))
	f.TargetCount = desired
	if f.reportUnverifiedOrder(network.ResolveDesiredCount(f.vnet, countInputs), desired, running) {
		return
	}
	if desired != running {
		if f.observed.NodeStates.SharedStatefulSet != nil {
			f.reportScaled(network.ResolveDesiredCount(f.vnet, countInputs), desired, running)
		} else if request := network.ResolveDesiredCount(f.vnet, countInputs); request.ChangedBy != nil {
			f.reportDesiredCountChange(request, desired, running)
		}
	}
	f.desired = f.firstValidators(f.TargetCount)
	f.reportMembership()
	if !f.repairNeeded {
		return
	}
	runningNow, afterRepair := f.firstValidators(running), f.firstValidators(desired)
	for _, ordinal := range runningNow.Without(afterRepair).Union(afterRepair.Without(runningNow)) {
		if f.desired.Has(ordinal) {
			f.toAdd[ordinal] = true
		} else {
			f.toRemove[ordinal] = true
		}
	}
}

// firstValidators returns the first count validators in the network's order. If the network has fewer validators, it
// returns all of them, and blocks a scale-up.
func (f *finder) firstValidators(count int) roster.Ordinals {
	validators, err := f.layout.ValidatorsForCount(count)
	if err != nil && !slices.Contains(f.scaleUpBlockers, fault.Message(err)) {
		f.scaleUpBlockers = append(f.scaleUpBlockers, fault.Message(err))
	}
	return validators
}

// reportDesiredCountChange reports a desired count that was changed since the last operation.
func (f *finder) reportDesiredCountChange(request network.DesiredCount, desired, running int) {
	changedBy := "since the last operation"
	if request.ChangedBy != nil {
		changedBy = "by " + request.ChangedBy.Name
	}
	f.add(DesiredCountChanged, f.vnet.Kind+" "+f.vnet.Name,
		fmt.Sprintf("has a desired count of %d, changed %s, but %d validators are running", desired, changedBy, running),
		f.actionByPolicy(fmt.Sprintf("repair: scale to %d", desired)))
	f.repairNeeded = true
}

// reportScaled reports a StatefulSet whose replica count differs from the desired count.
func (f *finder) reportScaled(request network.DesiredCount, desired, running int) {
	f.repairNeeded = true
	if f.isDesiredCountNewerThanReplicas(request) {
		f.reportDesiredCountChange(request, desired, running)
		return
	}
	scaledBy, deliberate := network.ReplicasWriter(f.observed.NodeStates.SharedStatefulSet)
	set := "StatefulSet " + f.vnet.Spec.Workload.StatefulSet
	safety := f.vnet.Spec.Safety
	scaleBack := fmt.Sprintf("repair: scale to %d", desired)
	switch {
	case running < desired && workload.StoppedOnPurposeError(f.observed.NodeStates.SharedStatefulSet) != nil:
		f.add(ReplicasChanged, set, fmt.Sprintf("was scaled from %d to %d by %s, who has overridden the guard", desired, running, scaledBy),
			remedy.Text("not repaired: the pods were stopped on purpose"))
	case running < int(safety.MinValidators):
		f.add(OutOfBounds, set, fmt.Sprintf("was scaled from %d to %d by %s, below the minimum of %d", desired, running, scaledBy, safety.MinValidators),
			f.actionByPolicy(scaleBack))
	case !f.keepsQuorum():
		f.add(OutOfBounds, set, fmt.Sprintf("was scaled from %d to %d by %s, and the remaining validators have no quorum", desired, running, scaledBy),
			f.actionByPolicy(scaleBack+" to restore the quorum"))
	case running > int(safety.MaxValidators):
		f.add(OutOfBounds, set, fmt.Sprintf("was scaled from %d to %d by %s, above the maximum of %d", desired, running, scaledBy, safety.MaxValidators),
			f.actionByPolicy(scaleBack))
	case !deliberate && (f.vnet.Status.Wanted > 0 || f.vnet.Status.LastOperation != nil): // before the first operation, the replicas are the initial count
		f.add(ReplicasChanged, set,
			fmt.Sprintf("was set from %d to %d by %s, which may have reapplied an old count; to change the count, scale the ValidatorNetwork",
				desired, running, scaledBy), f.actionByPolicy(scaleBack))
	case f.vnet.Spec.Drift.Policy == v1alpha1.DriftRestore:
		f.add(ReplicasChanged, set, fmt.Sprintf("was scaled from %d to %d by %s", desired, running, scaledBy), f.actionByPolicy(scaleBack))
	case running < desired && !f.removalRefusal(f.firstValidators(running)).IsEmpty(): // a validator that keeps its stake needs its pod
		f.addWithRepairAndAdvice(ReplicasChanged, set, fmt.Sprintf("was scaled from %d to %d by %s", desired, running, scaledBy),
			f.actionByPolicy(scaleBack), f.removalRefusal(f.firstValidators(running)))
	default:
		f.TargetCount = running
		f.add(ReplicasChanged, set, fmt.Sprintf("was scaled from %d to %d by %s", desired, running, scaledBy),
			f.actionByPolicy(fmt.Sprintf("adopt: the desired count becomes %d", running)))
	}
}

// isDesiredCountNewerThanReplicas reports whether the desired count was set after the StatefulSet was last scaled. The later change
// is taken as the user's intent.
func (f *finder) isDesiredCountNewerThanReplicas(request network.DesiredCount) bool {
	if request.ChangedBy != nil {
		return true
	}
	desired := request.Count
	if desired == 0 || f.isNew() && f.vnet.Status.Wanted > 0 {
		return false // no count was requested, or reconcile has accepted it because it matched the replicas
	}
	if lastSetReplicas, ok := workload.LastSetReplicas(f.observed.NodeStates.SharedStatefulSet); ok && f.vnet.Status.Wanted > 0 {
		// If Rollcall has already scaled the StatefulSet to the desired count, another client has changed the replicas
		// after that. The desired count is then the older change.
		return f.layout.ValidatorCountForReplicas(lastSetReplicas) != int(desired)
	}
	// An annotation has the lock token of the last run that scaled the StatefulSet. If that run already applied the
	// desired count, another client has changed the replicas since.
	tokenOfLastScaling, err := strconv.ParseInt(f.observed.NodeStates.SharedStatefulSet.Annotations[workload.TokenAnnotation], 10, 64)
	for _, op := range network.OperationsNewestFirst(f.vnet) {
		if err == nil && op.Token == tokenOfLastScaling && op.Validators == desired {
			return false
		}
	}
	if lastCount := LastSuccessfulCount(f.vnet); lastCount > 0 {
		return int(desired) != lastCount
	}
	return f.vnet.Generation > 1 && f.vnet.Status.ObservedGeneration < f.vnet.Generation
}

// keepsQuorum reports whether the chain continues without the pods that were scaled away, both with the
// present consensus set and with the bonded validators that are about to enter it.
func (f *finder) keepsQuorum() bool {
	// On a halted chain the last commits are old, so after a scale-down only validators with a ready pod count as
	// signing.
	current, countOnlyReady := f.observed.Power, f.observed.IsHalted() && f.observed.CurrentValidatorCount() < f.TargetCount
	var entering quorum.Power
	for _, validator := range f.observed.Validators {
		switch expectsPod := f.observed.NodeStates.ByOrdinal[validator.Ordinal].ExpectsPod; {
		case validator.SetEntry == nil && validator.StakingRecord.Status == chain.Bonded && !guardswitch.DisabledByTest("scaled-away-while-joining"):
			entering.Total += validator.StakingRecord.Power
			if expectsPod {
				entering.Live += validator.StakingRecord.Power
			}
		case (!expectsPod || countOnlyReady && !workload.IsReady(validator.Pod)) &&
			validator.SetEntry != nil && f.observed.CountsAsLive(validator.Identity.Address):
			current.Live -= validator.SetEntry.Power // the recent commits still have its signatures
		}
	}
	if countOnlyReady {
		current.Live -= f.replaceablePowerAwaitingUpgrade()
	}
	return current.HasQuorum() && quorum.Power{Total: current.Total + entering.Total, Live: current.Live + entering.Live}.HasQuorum()
}

// replaceablePowerAwaitingUpgrade returns the power of the validators that look live, but cannot sign: their pods are
// ready, but still have the binary from before a started upgrade. keepsQuorum subtracts this power. If no quorum is
// left, a repair restores the pods that were scaled away, so that they sign instead.
//
// The result is 0 if all other validators together have no quorum. Restoring pods cannot end the halt in that case, and
// the restored pods would get the new binary while they are still below the upgrade's height.
func (f *finder) replaceablePowerAwaitingUpgrade() (power int64) {
	for _, validator := range f.observed.Validators {
		state := f.observed.NodeStates.ByOrdinal[validator.Ordinal]
		seemsLive := state.ExpectsPod && workload.IsReady(validator.Pod) && f.observed.CountsAsLive(validator.Identity.Address)
		if seemsLive && validator.SetEntry != nil && rollout.UpgradeThatOutdatesPod(f.vnet, state) != nil {
			power += validator.SetEntry.Power
		}
	}
	others := quorum.Power{Total: f.observed.Power.Total, Live: f.observed.Power.Total - power}
	if !others.HasQuorum() {
		return 0
	}
	return power
}

// LastSuccessfulCount returns the validator count after the last successful operation; 0 if there is none. It ignores
// restore-state, which restores a backup of the network's state.
func LastSuccessfulCount(vnet *v1alpha1.ValidatorNetwork) int {
	for _, op := range network.OperationsNewestFirst(vnet) {
		if op.Phase == v1alpha1.OperationSucceeded && op.Type != "restore-state" {
			return int(op.Validators)
		}
	}
	return 0
}

// isScaledToZero reports whether a user has scaled the whole chain to zero, for example to suspend or reset it.
//
// The result is true only if the network has no other nodes to query, such as sentries or the extra RPC nodes that
// the user lists in spec.chain.witnesses. If the chain has responded nevertheless, the response came from a
// validator's pod that is still terminating.
func (f *finder) isScaledToZero() bool {
	states := f.observed.NodeStates
	return states.SharedStatefulSet != nil && workload.Replicas(states.SharedStatefulSet) == 0 &&
		len(f.observed.Witnesses)+len(states.Layout.AuxiliaryNodes()) == 0
}

// repairExcessiveScaleDown returns the repair for a StatefulSet that was scaled down so far that the chain cannot be
// queried, or nil. A StatefulSet with no replicas is assumed to be stopped on purpose.
func (f *finder) repairExcessiveScaleDown() *Repair {
	states := f.options.NodeStates
	if states == nil || states.SharedStatefulSet == nil || len(states.ExpectedValidators()) == 0 ||
		workload.StoppedOnPurposeError(states.SharedStatefulSet) != nil ||
		f.vnet.Spec.Drift.Policy == v1alpha1.DriftReport || guardswitch.DisabledByTest("restore-without-census") {
		return nil
	}
	desired, err := states.Layout.ValidatorsForCount(f.TargetCount)
	missing := plan.MissingDesiredPods(f.vnet, states, desired)
	tooFew := len(states.ExpectedValidators()) < int(f.vnet.Spec.Safety.MinValidators) ||
		plan.HaveThirdOfPower(f.vnet, plan.MissingPods(f.vnet, states, desired), desired)
	if err != nil || !tooFew || len(missing) == 0 || f.exceedsBudget(len(missing), missing) {
		return nil
	}
	scaledBy, _ := network.ReplicasWriter(states.SharedStatefulSet)
	f.add(OutOfBounds, "StatefulSet "+states.SharedStatefulSet.Name, fmt.Sprintf("was scaled to %d by %s, and no remaining node follows the chain",
		len(states.ExpectedValidators()), scaledBy), remedy.New("repair: scale to %d", f.TargetCount))
	return &Repair{Operation: operation.ScaleUp, DesiredCount: f.TargetCount, Changes: len(missing)}
}
