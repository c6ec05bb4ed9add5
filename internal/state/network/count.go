package network

import (
	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file checks and explains the desired number of validators, called the count.

// CountOfUnfinishedRun returns the validator count that a run (a Workflow, Job or Pod) has recorded for its operation,
// unless that operation has succeeded. If the run is retried in a new pod, that pod must use the same count. The
// network's desired count is no substitute: a user might have edited it since, or Rollcall might have reverted it when
// the first pod failed.
func CountOfUnfinishedRun(n *v1alpha1.ValidatorNetwork, runUID string) (count int, found bool) {
	op := n.Status.LastOperation
	if op == nil || op.Run.UID != runUID || op.Phase == v1alpha1.OperationSucceeded {
		return 0, false
	}
	return int(op.Validators), true
}

// CheckCount checks a run's validator count against the network's safety limits.
func CheckCount(n *v1alpha1.ValidatorNetwork, count int) error {
	switch limits := n.Spec.Safety; {
	case count == 0:
		return fault.New(fault.Config, "ValidatorNetwork %s/%s has no desired validator count", n.Namespace, n.Name).
			WithAdvice("%s", remedy.Kubectl("scale vnet/%s --replicas=N", n.Name).InNamespace(n.Namespace))
	case count > int(limits.MaxValidators):
		return fault.New(fault.Config, "%d validators are above the limit of %d", count, limits.MaxValidators).
			WithAdvice("%s", adviceForCountAboveLimit(n, count))
	case count < int(limits.MinValidators):
		return fault.New(fault.Config, "%d validators are below the safety minimum of %d", count, limits.MinValidators).
			WithAdvice("request at least %d, or %s of ValidatorNetwork %s/%s",
				limits.MinValidators, remedy.SetFieldTask("lower", "spec.safety.minValidators"), n.Namespace, n.Name)
	}
	return nil
}

// adviceForCountAboveLimit returns the advice for a count above spec.safety.maxValidators. A validator in status.roster
// already has keys, so raising the limit is enough for it. If the count needs a validator that is not listed there, the
// advice also suggests the command add-candidate.
func adviceForCountAboveLimit(n *v1alpha1.ValidatorNetwork, count int) remedy.Advice {
	layout := roster.LayoutOf(n)
	for size := int(n.Spec.Safety.MaxValidators); size < count; size++ {
		if next := layout.NextValidatorToJoin(size); RosterEntryOf(n, next) == nil {
			raiseLimit := remedy.New("%s, or raise spec.safety.maxValidators of ValidatorNetwork %s/%s",
				remedy.ChooseCount.WithText("request fewer"), n.Namespace, n.Name)
			return layout.AppendAddCandidateAdvice(raiseLimit, next)
		}
	}
	patch := remedy.Kubectl(`patch vnet %s --type merge -p '{"spec":{"safety":{"maxValidators":%d}}}'`, n.Name, count).InNamespace(n.Namespace)
	return remedy.New("%s, or raise spec.safety.maxValidators, in the network's manifest or with: %s", remedy.ChooseCount.WithText("request fewer"), patch)
}

// operationThatSetCount returns the scaling operation that has made count the desired count; nil if the history does
// not show it. It skips later operations, such as a rolling restart or a repair, which only repeat that count.
func operationThatSetCount(n *v1alpha1.ValidatorNetwork, count int32) (setter *v1alpha1.Operation) {
	for _, op := range OperationsNewestFirst(n) {
		failed := op.Phase == v1alpha1.OperationFailed
		if op.Validators != count && !failed {
			return setter
		}
		kind := operation.Get(op.Type)
		changesCount := kind.OnlyStakes() || kind.OnlyUnstakes()
		setsThisCount := op.Validators == count && changesCount
		if setsThisCount && (!failed || setter == nil) {
			setter = &op
		}
	}
	if len(n.Status.History) >= maxHistory { // the history is full, so the operation that set the count might have been dropped
		return nil
	}
	return setter
}
