package adopt

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/admission"
	"github.com/rollcall-dev/rollcall/internal/kube/configcopy"
	"github.com/rollcall-dev/rollcall/internal/kube/pdb"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file protects the adopted nodes from other tools, with the guard, PodDisruptionBudgets and paused rollouts.

// protections are the changes that protect the nodes of a network.
type protections struct {
	unguardedClusters []string
	coverageByCluster map[string]*pdb.Coverage // only of the clusters that lack a budget
	unpausedOrdinals  []int                    // one node's ordinal for each StatefulSet whose rollout is to be paused
	// roster tells the guard which validators are bonded, until the first reconciliation.
	roster []v1alpha1.RosterEntry
}

// planProtections finds the missing protections, and warns about those that the adoption cannot add.
func (a *adoption) planProtections(ctx context.Context) error {
	a.checkRollouts()
	a.coverageByCluster = map[string]*pdb.Coverage{}
	for _, cluster := range a.clusters() {
		clients := a.clients.ForCluster(cluster)
		switch {
		case slices.Contains(a.ClustersWithoutCRDs, cluster) || !admission.IsGuardMissing(ctx, clients): // crds.yaml includes the guard
		case admission.InstallGuard(ctx, clients, []string{metav1.DryRunAll}) == nil:
			a.unguardedClusters = append(a.unguardedClusters, cluster)
		default:
			a.warn(admission.MissingGuard+kube.ClusterSuffix(cluster),
				remedy.New("as a cluster administrator: %s", remedy.ForceCRDs().InCluster(cluster)))
		}
		coverage, err := pdb.ReadCoverage(ctx, clients, a.network)
		if err != nil {
			return kube.WrapWithCluster(cluster, err)
		}
		if len(coverage.MissingBudgets()) > 0 {
			a.coverageByCluster[cluster] = coverage
		}
		for _, gap := range coverage.Gaps() {
			a.warn(gap.Message, gap.Advice)
		}
	}
	for _, chainNode := range a.validatorNodes() {
		if ordinal, isListed := a.workloads.Layout.Ordinal(chainNode.name); isListed {
			a.roster = append(a.roster, v1alpha1.RosterEntry{
				Ordinal: int32(ordinal), State: v1alpha1.BondState(chainNode.stakingRecord.Status), Power: chainNode.status.VotingPower,
			})
		}
	}
	return nil
}

// describeProtections returns one line for each change of applyProtections.
func (p *Proposal) describeProtections() (lines []string) {
	for _, cluster := range p.unguardedClusters {
		lines = append(lines, fmt.Sprintf("install the admission policy %s%s, which denies changes that would stop a bonded validator",
			admission.GuardName, kube.ClusterSuffix(cluster)))
	}
	for _, cluster := range slices.Sorted(maps.Keys(p.coverageByCluster)) {
		for _, name := range p.coverageByCluster[cluster].MissingBudgets() {
			lines = append(lines, "create PodDisruptionBudget "+name+kube.ClusterSuffix(cluster)+", so that a drain waits for the chain")
		}
	}
	if len(p.unpausedOrdinals) > 0 {
		lines = append(lines, p.describeRolloutPause())
	}
	return lines
}

// applyProtections needs the stored network.
func (p *Proposal) applyProtections(ctx context.Context) error {
	incomplete := func(cluster string, err error) error {
		return fault.Wrap(kube.WrapWithCluster(cluster, err), "the nodes are adopted, but not yet protected")
	}
	for _, cluster := range p.unguardedClusters {
		if err := admission.InstallGuard(ctx, p.clients.ForCluster(cluster), nil); err != nil {
			return incomplete(cluster, err)
		}
	}
	if err := p.pauseRollouts(ctx); err != nil {
		return err
	}
	for cluster, coverage := range p.coverageByCluster {
		if err := coverage.Ensure(ctx, false); err != nil {
			return incomplete(cluster, err)
		}
	}
	if p.existing != nil {
		return nil
	}
	if err := configcopy.Record(ctx, p.clients, p.readyPods, time.Time{}); err != nil {
		return incomplete("", err)
	}
	store := network.Open(p.clients, p.Network.Name)
	if p.Network.Spec.Clusters != nil {
		store = multiClusterStore(p.clients, p.Network.Name)
	}
	if err := store.RecordFirstWorkloads(ctx, p.roster); err != nil {
		return incomplete("", err)
	}
	return nil
}
