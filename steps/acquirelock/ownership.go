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

// checkOwnership returns an error if a workload of this run's ValidatorNetwork belongs to another ValidatorNetwork.
// Each network has its own lock and validator count, so two networks that share a workload could unstake each other's
// validators.
func checkOwnership(ctx context.Context, s *step.Session) error {
	otherNetworks, err := s.Store.OtherNetworks(ctx)
	if err != nil || len(otherNetworks) == 0 {
		return err
	}
	claims, err := workload.FencingRecords(ctx, s.Clients, s.Layout)
	if err != nil {
		return err
	}
	for _, workloadID := range slices.SortedFunc(maps.Keys(claims), roster.Workload.Compare) {
		for _, otherNetwork := range otherNetworks {
			if belongsToOtherNetwork(otherNetwork, s.Network, workloadID, claims[workloadID]) {
				return fault.New(fault.Refused, "%s %s/%s belongs to ValidatorNetwork %s, so %s must not manage it",
					workloadID.Kind, otherNetwork.Namespace, workloadID.Name, otherNetwork.Name, s.Network.Name).
					WithAdvice("correct spec.workload of %s, or delete the obsolete network: %s",
						s.Network.Name, remedy.DeleteNetwork(otherNetwork.Namespace, "NAME"))
			}
		}
	}
	return nil
}

// belongsToOtherNetwork reports whether a workload that ownNetwork lists belongs to otherNetwork instead. That is
// possible only if otherNetwork lists the workload too.
//
// claim is the record that a run leaves on each workload that it changes. If it names one of the two networks, the
// workload belongs to that network. Otherwise the workload belongs to otherNetwork if it runs a validator of
// otherNetwork and none of ownNetwork.
func belongsToOtherNetwork(otherNetwork, ownNetwork *v1alpha1.ValidatorNetwork, workloadID roster.Workload, claim workload.FencingRecord) bool {
	_, listedByOther := roster.LayoutOf(otherNetwork).Workloads()[workloadID]
	if claim.Network == ownNetwork.Name || !listedByOther {
		return false
	}
	return claim.Network == otherNetwork.Name || (hasValidatorIn(otherNetwork, workloadID) && !hasValidatorIn(ownNetwork, workloadID))
}

// hasValidatorIn reports whether the workload runs at least one validator that the network manages.
func hasValidatorIn(vnet *v1alpha1.ValidatorNetwork, workloadID roster.Workload) bool {
	layout := roster.LayoutOf(vnet)
	return slices.ContainsFunc(layout.Members(), func(ordinal int) bool { return layout.Workload(ordinal) == workloadID })
}
