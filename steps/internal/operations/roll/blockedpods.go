package roll

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// startBlockedPods creates the pods that a StatefulSet with the policy OrderedReady does not recreate while a pod with
// a lower ordinal is unready. It acts only in a run that the periodic reconciliation has started. Call it before
// anything else in that run. The restart of the unready pod may need the user's help, and the run ends as soon as it
// finds such a restart. A later call would therefore never be reached.
func startBlockedPods(ctx context.Context, session *step.Session) error {
	if !session.Common.Resume || session.LockHold == nil || session.Layout.HasNamedValidators() {
		return nil
	}
	nodeStates, err := session.Workload.List(ctx)
	if err != nil || len(plan.BlockedByStalledPod(session.Network, nodeStates)) == 0 {
		return err
	}
	return workload.CreateBlockedPods(ctx, session.Clients, nodeStates, session.WorkloadWriteAuth())
}
