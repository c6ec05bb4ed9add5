package reconciler

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/state/lock"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Rollcall coordinates with Flux and Argo CD through annotations on the validators' StatefulSets, and this file updates
// two of them. The "reported" annotation names a pending pod template revision that Rollcall does not deploy by itself;
// the tools' health checks read it. The "hold" annotation keeps the tool from changing the StatefulSet while an
// operation is unfinished.

// annotateStatefulSets updates the annotations for Flux and Argo CD.
//
// Call it after the ValidatorNetwork's conditions are written. A GitOps health check reads those conditions as soon as
// it sees the "reported" annotation, and must not find outdated conditions.
//
// It does not need the network's lock. Each write carries the fencing token that the StatefulSet had when it was read.
// If a later run has written the StatefulSet in the meantime, the token is higher, and the write fails.
func annotateStatefulSets(ctx context.Context, s *step.Session, workloads *workload.NodeStates, report drift.Report) {
	planner := rollout.NewPlanner(s.Network, workloads)
	for _, ordinal := range planner.GitOpsManagedNodes() {
		nodeState, annotations := workloads.ByOrdinal[ordinal], planner.GitOpsAnnotations(ordinal)
		// Keep an existing "hold" annotation only if a repair follows. That repair removes the annotation when it ends.
		repairEndsHold := report.Repair != nil && (annotations.Hold != "" || nodeState.GitOps.RolledBackRevision() != "")
		annotations.Hold = ""
		if repairEndsHold {
			annotations.Hold = nodeState.GitOps.Hold
		}
		annotations.ReportedRevision = ""
		if report.Rollout.IsNotDeployedAutomatically() {
			annotations.ReportedRevision = nodeState.TemplateRevision
		}
		if nodeState.HasUnobservedChange || nodeState.GitOps.HasAnnotations(annotations) {
			continue
		}
		auth := workload.WriteAuth{Token: nodeState.GitOps.Token, CheckLock: context.Cause}
		err := workload.SetGitOpsAnnotations(ctx, s.ClientsOf(ordinal), workloads.Layout.StatefulSetName(ordinal), annotations, auth)
		if err != nil && !fault.HasCode(err, fault.LockLost) {
			s.Log.Warn("the annotations for "+nodeState.GitOps.Tool+" are outdated", "error", err)
		}
	}
}

// canAnnotateForGitOps reports whether a GitOps tool manages any StatefulSet, and no run has started since the caller
// read the lock. before is the state that the caller read.
func canAnnotateForGitOps(ctx context.Context, s *step.Session, workloads *workload.NodeStates, before lock.HolderState) bool {
	if len(rollout.NewPlanner(s.Network, workloads).GitOpsManagedNodes()) == 0 {
		return false
	}
	after, err := readLock(ctx, s, s.Network)
	return err == nil && !after.IsBusy() && after.Info.Token == before.Info.Token
}
