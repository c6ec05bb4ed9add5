package adopt

import (
	"context"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census/restartcheck"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/admission"
	"github.com/rollcall-dev/rollcall/internal/kube/configmaps"
	"github.com/rollcall-dev/rollcall/internal/kube/pdb"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/rbac"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step/needs"
)

// This file protects the adopted nodes from other tools, with the guard, PodDisruptionBudgets and paused rollouts.

// protections are the changes that protect the nodes of a network.
type protections struct {
	unguardedClusters         []string
	clustersWithoutNodeReader []string
	coverageByCluster         map[string]*pdb.Coverage // only of the clusters that lack a budget
	unpausedOrdinals          []int                    // one node's ordinal for each workload whose rollout is to be paused
	// roster and needs tell the guard which validators are bonded and what they need, until the first reconciliation.
	roster []v1alpha1.RosterEntry
	needs  *v1alpha1.Needs
	// configMaps has what the pods have loaded, and newCopies the names of the copies that copyConfigMaps makes.
	configMaps     []v1alpha1.ConfigMapStatus
	newCopies      []string
	copyConfigMaps func(ctx context.Context, dryRun bool) ([]string, error)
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
		switch {
		case !rbac.LacksNodeReader(ctx, clients):
		case rbac.ApplyNodeReader(ctx, clients, true) == nil:
			a.clustersWithoutNodeReader = append(a.clustersWithoutNodeReader, cluster)
		default:
			a.warn(rbac.CannotReadNodes+kube.ClusterSuffix(cluster), remedy.New("after the adoption, as a cluster administrator: %s", remedy.ApplyRBAC()))
		}
		coverage, err := pdb.ReadCoverage(ctx, clients, a.network)
		if err != nil {
			return kube.WrapWithCluster(cluster, err)
		}
		if len(coverage.MissingBudgets()) > 0 {
			a.coverageByCluster[cluster] = coverage
		}
		for _, f := range diag.AtLeast(diag.Warning, append(coverage.Gaps(ctx), coverage.Blocks(ctx, a.consensusSetIn(cluster), time.Now())...)) {
			a.warn(f.Message, f.Advice.InCluster(cluster))
		}
	}
	for _, chainNode := range a.validatorNodes() {
		if ordinal, isListed := a.workloads.Layout.Ordinal(chainNode.name); isListed {
			a.roster = append(a.roster, v1alpha1.RosterEntry{
				Ordinal: int32(ordinal), State: v1alpha1.BondState(chainNode.stakingRecord.Status), Power: chainNode.status.VotingPower,
			})
		}
	}
	a.planNeeds(ctx)
	return a.planCopies(ctx)
}

// planNeeds finds what the validators of a new network need. Reconcile adds what this user may not read, and releases the followers that connect
// no validators.
func (a *adoption) planNeeds(ctx context.Context) {
	if a.existing != nil {
		return
	}
	checker := restartcheck.Checker{Clients: a.clients, Network: a.network.DeepCopy(), NodeStates: a.workloads, Cache: &restartcheck.Cache{}}
	checker.Network.Status.Roster = a.roster
	a.needs, _, _ = needs.Observe(ctx, checker, needs.Followers(a.network, a.workloads.Layout, nil))
}

func (a *adoption) consensusSetIn(cluster string) pdb.ConsensusSet {
	set := pdb.ConsensusSet{PowerByPod: map[string]int64{}, Total: a.totalPower, IsSettled: a.network.Status.LockHolder == ""}
	for _, chainNode := range a.validatorNodes() {
		if chainNode.pod != nil && chainNode.cluster == cluster {
			set.PowerByPod[chainNode.pod.Name] = chainNode.status.VotingPower
		}
	}
	return set
}

// planCopies finds the ConfigMaps of a new network that a rollback may restore. Reconcile does so for an existing network.
func (a *adoption) planCopies(ctx context.Context) (err error) {
	if a.existing != nil {
		return nil
	}
	if a.configMaps, err = configmaps.Observe(ctx, a.clients, a.network, a.workloads, a.workloads.ExpectedNodes()); err != nil {
		return err
	}
	observed := a.network.DeepCopy()
	observed.Status.ConfigMaps = a.configMaps
	ready := slices.DeleteFunc(slices.Collect(maps.Values(a.workloads.Pods())), func(pod *corev1.Pod) bool { return !workload.IsReady(pod) })
	a.copyConfigMaps = func(ctx context.Context, dryRun bool) ([]string, error) {
		return configmaps.NewKeeper(a.clients, observed, a.workloads).Copy(ctx, ready, dryRun)
	}
	a.newCopies, _ = a.copyConfigMaps(ctx, true) // reconcile makes the copies for which this user lacks a permission
	return nil
}

// describeProtections returns one line for each change of applyProtections.
func (p *Proposal) describeProtections() (lines []string) {
	for _, cluster := range p.unguardedClusters {
		lines = append(lines, "install the admission policies of the guard"+kube.ClusterSuffix(cluster)+", which deny changes that would stop a bonded validator")
	}
	for _, cluster := range p.clustersWithoutNodeReader {
		lines = append(lines, "apply ClusterRole and ClusterRoleBinding "+rbac.NodeReaderName(p.clients.Namespace)+kube.ClusterSuffix(cluster)+
			", so that a run sees a cordoned Kubernetes node")
	}
	for _, name := range p.newCopies {
		lines = append(lines, "create ConfigMap "+name+", from which a rollback restores "+configmaps.SourceName(name))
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
	for _, cluster := range p.clustersWithoutNodeReader {
		if err := rbac.ApplyNodeReader(ctx, p.clients.ForCluster(cluster), false); err != nil {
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
	if len(p.newCopies) > 0 {
		if _, err := p.copyConfigMaps(ctx, false); err != nil {
			return incomplete("", err)
		}
	}
	store := network.Open(p.clients, p.Network.Name)
	if p.Network.Spec.Clusters != nil {
		store = multiClusterStore(p.clients, p.Network.Name)
	}
	if err := store.RecordAdoption(ctx, &v1alpha1.ValidatorNetworkStatus{Roster: p.roster, ConfigMaps: p.configMaps, Needs: p.needs}); err != nil {
		return incomplete("", err)
	}
	return nil
}
