package network

import (
	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// BegunCount returns the validator count of an unfinished operation that the run has already
// recorded. A later pod of the same run must keep that count: the desired count may have changed
// since, or was withdrawn when the first pod failed.
func BegunCount(n *v1alpha1.ValidatorNetwork, runUID string) (count int, begun bool) {
	op := n.Status.LastOperation
	if op == nil || op.Run.UID != runUID || op.Phase == v1alpha1.OperationSucceeded {
		return 0, false
	}
	return int(op.Validators), true
}

// CheckCount checks a run's validator count against the network's safety limits.
func CheckCount(n *v1alpha1.ValidatorNetwork, count int) error {
	switch s := n.Spec.Safety; {
	case count == 0:
		return fault.New(fault.Config, "ValidatorNetwork %s/%s has no desired validator count", n.Namespace, n.Name).
			Hint("%s", remedy.Kubectl("scale vnet/%s --replicas=N", n.Name).In(n.Namespace))
	case count > int(s.MaxValidators):
		return fault.New(fault.Config, "%d validators are above the limit of %d", count, s.MaxValidators).Hint("%s", adviseLimit(n, count))
	case count < int(s.MinValidators):
		return fault.New(fault.Config, "%d validators are below the safety minimum of %d", count, s.MinValidators).
			Hint("request at least %d, or %s of ValidatorNetwork %s/%s", s.MinValidators, remedy.Field("lower", "spec.safety.minValidators"), n.Namespace, n.Name)
	}
	return nil
}

// adviseLimit returns the advice for a count above spec.safety.maxValidators. The validators in status.roster
// already have keys, so it suggests add-candidate only for the first validator that is not listed there.
func adviseLimit(n *v1alpha1.ValidatorNetwork, count int) remedy.Advice {
	order := roster.OrderOf(n)
	for size := int(n.Spec.Safety.MaxValidators); size < count; size++ {
		if next := order.Next(size); Entry(n, next) == nil {
			raise := remedy.New("%s, or raise spec.safety.maxValidators of ValidatorNetwork %s/%s", remedy.ChooseCount.As("request fewer"), n.Namespace, n.Name)
			return order.OrAddCandidate(raise, next)
		}
	}
	patch := remedy.Kubectl(`patch vnet %s --type merge -p '{"spec":{"safety":{"maxValidators":%d}}}'`, n.Name, count).In(n.Namespace)
	return remedy.New("%s, or raise spec.safety.maxValidators, in the network's manifest or with: %s", remedy.ChooseCount.As("request fewer"), patch)
}

// countSetter returns the operation that has made count the desired count; nil if the history does not show it.
// Later operations, such as a roll or a repair, record the same count.
func countSetter(n *v1alpha1.ValidatorNetwork, count int32) (setter *v1alpha1.Operation) {
	for _, op := range Operations(n) {
		failed := op.Phase == v1alpha1.OperationFailed
		if op.Validators != count && !failed {
			return setter
		}
		kind := operation.Of(op.Type)
		changesCount := kind.OnlyStakes() || kind.OnlyUnstakes()
		setsThisCount := op.Validators == count && changesCount
		if setsThisCount && (!failed || setter == nil) {
			setter = &op
		}
	}
	if len(n.Status.History) >= maxHistory { // an earlier operation may have set it
		return nil
	}
	return setter
}
