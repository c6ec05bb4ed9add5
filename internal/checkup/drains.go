package checkup

import (
	"context"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/pdb"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// BlockedDrains finds why the drain of a Kubernetes node cannot succeed until a user acts.
func BlockedDrains(ctx context.Context, s Snapshot) []diag.Finding {
	return s.checkBudgets(ctx, func(cluster string, coverage *pdb.Coverage) []diag.Finding {
		set := pdb.ConsensusSet{PowerByPod: map[string]int64{}}
		if s.Census != nil {
			set.Total, set.IsSettled = s.Census.Power.Total, s.Network.Status.LockHolder == "" && len(network.NodesInTransition(s.Network)) == 0
			for _, node := range s.Census.AllNodes() {
				set.IsSettled = set.IsSettled && (node.SetEntry == nil || plan.IsAvailable(s.Census, node))
				if node.Pod != nil && s.NodeStates.Layout.Cluster(node.Ordinal) == cluster {
					set.PowerByPod[node.Pod.Name] = node.Power()
				}
			}
		}
		return coverage.Blocks(ctx, set, s.Now)
	})
}

// DrainsBlockedBy returns the check for the budgets under which no drain could succeed after a change of the consensus set.
func DrainsBlockedBy(p *plan.Plan, change plan.SetChange) Check {
	return func(ctx context.Context, s Snapshot) []diag.Finding {
		layout, after := s.NodeStates.Layout, change.ResultingSet()
		return s.checkBudgets(ctx, func(cluster string, coverage *pdb.Coverage) []diag.Finding {
			set := pdb.ConsensusSet{PowerByPod: map[string]int64{}, Total: after.Power.Total}
			pods := pdb.PodChange{Started: map[string]string{}, Stopped: p.PodsToStop, LeftBehind: p.IdlePods}
			var sibling string // the pods of one network have the same labels, as a rule
			for _, member := range after.Validators {
				ordinal, isListed := layout.Ordinal(member.Name)
				if !isListed || layout.Cluster(ordinal) != cluster {
					continue
				}
				name := layout.PodName(ordinal)
				if pod := s.NodeStates.ByOrdinal[ordinal].Pod; pod != nil {
					name, sibling = pod.Name, pod.Name
				} else {
					pods.Started[name] = sibling
				}
				set.PowerByPod[name] = member.Power
			}
			return coverage.BlocksAfter(pods, set)
		})
	}
}

// checkBudgets calls check for each readable cluster of the network.
func (s Snapshot) checkBudgets(ctx context.Context, check func(cluster string, coverage *pdb.Coverage) []diag.Finding) (all []diag.Finding) {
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
