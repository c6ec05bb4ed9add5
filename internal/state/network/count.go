package network

import (
	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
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
		order := roster.OrderOf(n)
		next := remedy.New("%s, or raise spec.safety.maxValidators of ValidatorNetwork %s/%s", remedy.ChooseCount.As("request fewer"), n.Namespace, n.Name)
		return fault.New(fault.Config, "%d validators are above the limit of %d", count, s.MaxValidators).
			Hint("%s", order.OrAddCandidate(next, order.Next(int(s.MaxValidators))))
	case count < int(s.MinValidators):
		return fault.New(fault.Config, "%d validators are below the safety minimum of %d", count, s.MinValidators).
			Hint("request at least %d, or %s of ValidatorNetwork %s/%s", s.MinValidators, remedy.Field("lower", "spec.safety.minValidators"), n.Namespace, n.Name)
	}
	return nil
}
