package gate

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// releaseGitOpsHolds removes the holds that no unfinished restart needs any more, and returns the current workloads.
// A hold is an annotation that keeps Flux or Argo CD from overwriting a StatefulSet during a restart. The function
// also updates Rollcall's other GitOps annotations.
func (g *Gate) releaseGitOpsHolds(ctx context.Context, nodeStates *workload.NodeStates) (*workload.NodeStates, error) {
	planner, changed := g.RolloutPlanner(nodeStates), false
	for _, ordinal := range planner.GitOpsManagedNodes() {
		annotations, writeAuth := planner.GitOpsAnnotations(ordinal), g.session.WorkloadWriteAuth()
		if nodeStates.ByOrdinal[ordinal].GitOps.HasAnnotations(annotations) {
			continue
		}
		changed = true
		if annotations.Hold == "" {
			// During the restart, Rollcall might have overwritten the pod template that came from Git. Restore that
			// template from its StatefulSet revision before the hold ends. If Kubernetes has pruned the revision, the
			// result is a fault.Config error. Ignore that error, because the GitOps tool will apply the template again.
			if err := g.ApplyWorkloadChanges(ctx, planner.UpdatesToRestoreGitTemplate(ordinal)); err != nil && !fault.HasCode(err, fault.Config) {
				return nil, err
			}
		}
		if err := workload.SetGitOpsAnnotations(ctx, g.session.ClientsOf(ordinal),
			nodeStates.Layout.StatefulSetName(ordinal), annotations, writeAuth); err != nil {
			return nil, err
		}
	}
	if changed {
		return g.ListNodeStates(ctx)
	}
	return nodeStates, nil
}
