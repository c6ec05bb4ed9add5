package acquirelock

import (
	"context"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// checkOwnership refuses a network whose workloads belong to another ValidatorNetwork. Each network has its own lock
// and validator count, so two networks could unstake each other's validators.
func checkOwnership(ctx context.Context, s *step.Session) error {
	others, err := s.Store.Others(ctx)
	if err != nil || len(others) == 0 {
		return err
	}
	claims, err := workload.Claims(ctx, s.Clients, s.Order)
	if err != nil {
		return err
	}
	for _, set := range slices.SortedFunc(maps.Keys(claims), roster.Workload.Compare) {
		for _, other := range others {
			if belongsTo(other, s.Network, set, claims[set]) {
				return fault.New(fault.Refused, "%s %s/%s belongs to ValidatorNetwork %s, so %s must not manage it", set.Kind, other.Namespace, set.Name, other.Name, s.Network.Name).
					Hint("correct spec.workload of %s, or delete the obsolete network: %s", s.Network.Name, remedy.Kubectl("delete vnet NAME").In(other.Namespace))
			}
		}
	}
	return nil
}

// belongsTo reports whether a workload of this run's network belongs to the other network. claim names the network
// that has changed the workload. Without a claim by either, the workload belongs to the other network if only that
// one has a validator in it.
func belongsTo(other, own *v1alpha1.ValidatorNetwork, set roster.Workload, claim workload.Claim) bool {
	if _, described := roster.OrderOf(other).Workloads()[set]; claim.Network == own.Name || !described {
		return false
	}
	return claim.Network == other.Name || hasMemberIn(other, set) && !hasMemberIn(own, set)
}

func hasMemberIn(n *v1alpha1.ValidatorNetwork, set roster.Workload) bool {
	order := roster.OrderOf(n)
	return slices.ContainsFunc(order.Members(), func(o int) bool { return order.Workload(o) == set })
}
