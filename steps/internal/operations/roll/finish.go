package roll

import (
	"context"
	"errors"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// FinishRestart completes the restarts that an interrupted run has recorded in the status: it waits for the validators
// to sign, or rolls them back. If that run has not deleted a pod yet, the pod's restart is cancelled, because the
// quorum check that allowed it is out of date.
func FinishRestart(ctx context.Context, _ *step.Session, runner *restart.Runner, batch roster.Ordinals, nodeStates *workload.NodeStates) error {
	var started roster.Ordinals
	// The interrupted run might have left the StatefulSet's update strategy at OnDelete. With that strategy, a pod
	// outside the batch also gets the new pod template if it is evicted. Such a pod is called a bystander, and must be
	// verified together with the batch. RecordBystanders finds these pods, and records their restarts in the status.
	if runner.LastCensus != nil {
		var err error
		if started, err = runner.RecordBystanders(ctx, runner.LastCensus, batch); err != nil {
			return err
		}
	}
	for _, ordinal := range batch {
		switch record := runner.PendingTransition(ordinal); {
		case !gate.OldPodStillExists(nodeStates.ByOrdinal[ordinal], record):
			started = started.Union(roster.Ordinals{ordinal})
		case transition.TraitsOf(record).IsRollingRestart:
			if err := runner.DropTransition(ctx, ordinal); err != nil {
				return err
			}
		}
	}
	if len(started) == 0 {
		return nil
	}
	return runner.VerifyOrRollBack(ctx, started, nil)
}

// FinishRollback continues the rollbacks of an earlier run.
func FinishRollback(ctx context.Context, _ *step.Session, runner *restart.Runner, batch roster.Ordinals, nodeStates *workload.NodeStates) error {
	return runner.RollBack(ctx, nodeStates, batch, errors.New("an earlier run found that the new pod did not sign"))
}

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
