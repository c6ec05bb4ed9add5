package checkup

import (
	"context"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/pdb"
)

// BlockedDrains finds why the drain of a Kubernetes node cannot succeed until a user acts.
func BlockedDrains(ctx context.Context, s Snapshot) []diag.Finding {
	return s.CheckBudgets(ctx, func(cluster string, coverage *pdb.Coverage) []diag.Finding {
		set := pdb.ConsensusSet{PowerByPod: map[string]int64{}}
		if s.Census != nil {
			set.Total, set.IsSettled = s.Census.Power.Total, s.Network.Status.LockHolder == "" && len(s.InTransition) == 0
			for _, node := range s.Census.AllNodes() {
				set.IsSettled = set.IsSettled && (node.SetEntry == nil || s.Census.IsAvailable(node))
				if node.Pod != nil && s.NodeStates.Layout.Cluster(node.Ordinal) == cluster {
					set.PowerByPod[node.Pod.Name] = node.Power()
				}
			}
		}
		return coverage.Blocks(ctx, set, s.Now)
	})
}

// CheckBudgets calls check for each readable cluster of the network.
func (s Snapshot) CheckBudgets(ctx context.Context, check func(cluster string, coverage *pdb.Coverage) []diag.Finding) (all []diag.Finding) {
	nodesByCluster := s.NodeStates.Layout.GroupByCluster(s.NodeStates.ExpectedNodes().Without(s.NodeStates.UnreadableNodes()))
	for _, cluster := range slices.Sorted(maps.Keys(nodesByCluster)) {
		coverage, err := pdb.ReadCoverage(ctx, s.Clients.ForCluster(cluster), s.Network)
		if err != nil {
			all = append(all, diag.New(diag.NodeDrains, diag.Unknown, "not checked%s: %s", kube.ClusterSuffix(cluster), fault.Message(err)))
			continue
		}
		for _, f := range check(cluster, coverage) {
			if cluster != "" {
				f.Message, f.Advice = "in cluster "+cluster+", "+f.Message, f.Advice.InCluster(cluster)
			}
			all = append(all, f)
		}
	}
	return all
}
