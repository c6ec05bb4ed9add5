package reconciler

import (
	"cmp"
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/pdb"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
)

// This file implements the drain guard, which keeps Kubernetes node drains from halting the chain. It closes the
// validators' PodDisruptionBudgets, so that they allow no eviction, whenever the chain cannot spare a validator. It
// opens them again afterwards.

// GuardedClusters returns the network's Kubernetes clusters whose PodDisruptionBudgets the drain guard manages. It
// returns none if the validators run in the cluster of this process. n may be nil.
func GuardedClusters(n *v1alpha1.ValidatorNetwork) (clusters []pdb.Cluster) {
	if n == nil || n.Spec.Clusters == nil {
		return nil
	}
	layout := roster.LayoutOf(n)
	if !layout.IsMultiCluster() {
		return nil
	}
	nodesByCluster := layout.GroupByCluster(slices.DeleteFunc(slices.Clone(layout.NamedNodes()), layout.ToleratesUnreachableCluster))
	for _, name := range slices.Sorted(slices.Values(n.Spec.Clusters.Names)) {
		hasSharedStatefulSet := !layout.HasNamedValidators() && layout.Cluster(0) == name
		clusters = append(clusters, pdb.Cluster{Name: name, HasNoValidators: !hasSharedStatefulSet && len(nodesByCluster[name]) == 0})
	}
	return clusters
}

// updateDrainGuard updates the network's PodDisruptionBudgets, so that node drains are blocked while the eviction of a validator is
// unsafe. runInProgress is true if a run is changing the network, or is about to.
func (o *Outcome) updateDrainGuard(ctx context.Context, s *step.Session, runInProgress bool) {
	if s.Network == nil {
		return
	}
	drainGuard := pdb.Guard{Clients: s.Clients, Network: s.Network, Clusters: GuardedClusters(s.Network), Log: s.Log, Now: s.Now}
	switch {
	case runInProgress || o.Ending == RunInProgress:
		o.Waits, o.Unguarded = drainGuard.Close(ctx, "a run is in progress")
	case o.snapshot == nil:
		o.Waits, o.Unguarded = drainGuard.Close(ctx, "no node reports which validators sign")
	default:
		s.ReadMesh(ctx, o.snapshot)
		states := o.snapshot.NodeStates
		drainGuard.HasAllPods = !slices.ContainsFunc(states.ExpectedNodes(), func(node int) bool { return !workload.IsReady(states.ByOrdinal[node].Pod) })
		o.Waits, o.Unguarded = drainGuard.Open(ctx, func(ctx context.Context) pdb.SafetyCheck {
			// o.snapshot may be seconds old, so the pods are listed again.
			workloads, err := s.Workload.List(ctx)
			if err != nil {
				return func(...pdb.Budget) string { return "the validators' pods cannot be listed" }
			}
			keyRisk := doubleSignRiskOfDrain(ctx, s, workloads)
			return func(openBudgets ...pdb.Budget) string {
				return cmp.Or(keyRisk, plan.DrainBlocker(s.Network, o.snapshot, workloads, openBudgets...))
			}
		})
	}
}

// doubleSignRiskOfDrain returns why the replacement of an evicted pod could double-sign; empty if it cannot.
func doubleSignRiskOfDrain(ctx context.Context, s *step.Session, workloads *workload.NodeStates) string {
	// The condition KeyReturned reports a consensus key that has reappeared in a Secret from which it was moved away.
	// The condition is up to date, because checkReturnedKeys has just read those Secrets.
	keyReturned := network.KeyReturned(s.Network) != ""
	for _, entry := range s.Network.Status.Roster {
		ordinal := int(entry.Ordinal)
		if workloads.ByOrdinal[ordinal].Pod == nil || !keyReturned && !plan.IsAwaitingKey(s.Network, ordinal) {
			continue
		}
		if err := precondition.CheckNoSecondSigner(ctx, s, ordinal); fault.HasCode(err, fault.Refused) {
			return fault.Describe(err).Summary
		} else if err != nil {
			return "the key of " + s.Layout.DisplayName(ordinal) + " cannot be checked"
		}
	}
	return ""
}
