package forget

import (
	"context"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// checkRecreate checks that the ValidatorNetwork can be deleted and created again with a new chain ID, which is an immutable field. It also
// returns an error if another ValidatorNetwork already manages the same chain nodes on that chain.
func checkRecreate(ctx context.Context, s *step.Session, chainID string) error {
	n := s.Network
	deleteCommand := remedy.DeleteNetwork(n.Namespace, n.Name)
	switch {
	case n.Spec.Clusters != nil: // the network's other clusters would replicate the old object again
		return fault.New(fault.Refused,
			"the nodes run chain %s, but the chain ID of a network in several clusters cannot be changed", chainID).
			WithAdvice("in each member, run %s; then run %s with --clusters %s", deleteCommand, remedy.Adopt(), strings.Join(n.Spec.Clusters.Names, ","))
	case len(n.Finalizers) > 0:
		return fault.New(fault.Refused, "ValidatorNetwork %s cannot be recreated for chain %s, because it has finalizers", n.Name, chainID).
			WithAdvice("run %s, and then %s", deleteCommand, remedy.Adopt())
	}
	others, err := s.Store.OtherNetworks(ctx)
	if err != nil {
		return err
	}
	ownWorkloads := s.Layout.Workloads()
	for _, other := range others {
		for w := range roster.LayoutOf(other).Workloads() {
			if _, shared := ownWorkloads[w]; shared && other.Spec.Chain.ChainID == chainID {
				return fault.New(fault.Refused, "ValidatorNetwork %s already manages these nodes on chain %s", other.Name, chainID).
					WithAdvice("delete the obsolete network: %s", deleteCommand)
			}
		}
	}
	const dryRun = true
	return s.Store.Recreate(ctx, chainID, dryRun)
}

// recreate replaces the ValidatorNetwork with a copy that has another chain ID, and restores its status.
func recreate(
	ctx context.Context, s *step.Session, chainID string, status v1alpha1.ValidatorNetworkStatus,
) (*v1alpha1.ValidatorNetwork, error) {
	const dryRun = false
	if err := s.Store.Recreate(ctx, chainID, dryRun); err != nil {
		return nil, err
	}
	// Ignore cancellation, because the status now exists only in this process.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), kube.RequestTimeout)
	defer cancel()
	// The write carries the lock's fencing token, so it is rejected if a later holder of the lock has already written.
	return s.Store.Replace(ctx, s.LockHold.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
		n.Status = *status.DeepCopy()
		n.Status.ObservedGeneration = n.Generation
		for i := range n.Status.Conditions {
			n.Status.Conditions[i].ObservedGeneration = n.Generation
		}
		return true
	})
}
