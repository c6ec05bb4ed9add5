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

// checkOwnership refuses a network whose StatefulSets belong to another network. Each network
// has its own lock and count, so one could unstake the other's members.
func checkOwnership(ctx context.Context, s *step.Session) error {
	others, err := s.Store.Others(ctx)
	if err != nil || len(others) == 0 {
		return err
	}
	claims, err := workload.Claims(ctx, s.Clients, s.Order)
	if err != nil {
		return err
	}
	for _, set := range slices.Sorted(maps.Keys(claims)) {
		for _, other := range others {
			if belongsTo(other, s.Network, set, claims[set]) {
				return fault.New(fault.Refused, "StatefulSet %s/%s belongs to ValidatorNetwork %s, so %s must not manage it", other.Namespace, set, other.Name, s.Network.Name).
					Hint("correct spec.workload of %s, or delete the obsolete network: %s", s.Network.Name, remedy.Kubectl("delete vnet NAME").In(other.Namespace))
			}
		}
	}
	return nil
}

// belongsTo reports whether a StatefulSet of the run's network belongs to the other network. A
// StatefulSet that no run of either has changed belongs to the only one with a member in it.
func belongsTo(other, own *v1alpha1.ValidatorNetwork, set string, claim workload.Claim) bool {
	if claim.Network == own.Name || !slices.Contains(roster.OrderOf(other).StatefulSets(), set) {
		return false
	}
	return claim.Network == other.Name || hasMemberIn(other, set) && !hasMemberIn(own, set)
}

func hasMemberIn(n *v1alpha1.ValidatorNetwork, set string) bool {
	order := roster.OrderOf(n)
	return slices.ContainsFunc(order.Members(), func(o int) bool { return order.StatefulSet(o) == set })
}
