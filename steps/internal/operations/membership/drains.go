package membership

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/checkup"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/kube/pdb"
	"github.com/rollcall-dev/rollcall/internal/plan"
)

// drainsBlockedBy returns the check for the budgets under which no drain could succeed after a change of the consensus set.
func drainsBlockedBy(p *plan.Plan, change plan.SetChange) checkup.Check {
	return func(ctx context.Context, s checkup.Snapshot) []diag.Finding {
		layout, after := s.NodeStates.Layout, change.ResultingSet()
		return s.CheckBudgets(ctx, func(cluster string, coverage *pdb.Coverage) []diag.Finding {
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
