package gate

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// releaseGitOpsHolds removes the holds that no unfinished restart needs any more, and returns the current workloads.
// A hold is an annotation that keeps Flux or Argo CD from overwriting a StatefulSet during a restart. The function
// also updates Rollcall's other GitOps annotations.
func (g *Gate) releaseHolds(ctx context.Context, nodeStates *workload.Units) (*workload.Units, error) {
	facts, changed := g.Facts(nodeStates), false
	for _, ordinal := range facts.FromGit() {
		annotations, change := facts.Marks(ordinal), g.s.Change()
		if nodeStates.Each[ordinal].GitOps.Has(annotations) {
			continue
		}
		changed = true
		if annotations.Hold == "" {
			// Put back the pod template from Git that the restart had set aside. If Kubernetes has pruned that
			// revision, the error is ignored, because the GitOps tool will apply the template again.
			if err := g.Apply(ctx, facts.Restage(ordinal)); err != nil && !fault.Is(err, fault.Config) {
				return nil, err
			}
		}
		if err := workload.Mark(ctx, g.s.ClientsOf(ordinal),
			nodeStates.Order.StatefulSet(ordinal), annotations, change); err != nil {
			return nil, err
		}
	}
	if changed {
		return g.Units(ctx)
	}
	return nodeStates, nil
}
