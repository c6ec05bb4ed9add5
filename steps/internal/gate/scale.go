package gate

import (
	"cmp"
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// This file stops and starts chain nodes by changing the replicas of their workloads. Package precondition has the
// safety checks for each stop and start.

func checkNodePreconditions(ctx context.Context, session *step.Session, purpose precondition.Purpose, action precondition.Action, ordinal int) error {
	return precondition.CheckAll(ctx, precondition.Subject{Session: session, Ordinal: ordinal, Purpose: purpose, Action: action})
}

// checkStops checks the stops of nodes whose workloads are about to be scaled down.
func checkStops(ctx context.Context, session *step.Session, nodeStates *workload.NodeStates, purpose precondition.Purpose, nodes roster.Ordinals) error {
	for _, ordinal := range nodes {
		stop := precondition.Subject{Session: session, Ordinal: ordinal, Purpose: purpose, Action: precondition.Stop, NodeStates: nodeStates}
		if err := precondition.CheckAll(ctx, stop); err != nil {
			return err
		}
	}
	return nil
}

// Scale starts and stops validator pods so that exactly the given ordinals run. If a stop is refused, nothing changes.
// If a start is refused, the other pods still start, because their validators might be missing blocks. In a shared
// StatefulSet, however, the pods with higher ordinals than the refused pod cannot start either.
func Scale(ctx context.Context, session *step.Session, nodeStates *workload.NodeStates, pods roster.Ordinals) (changed bool, err error) {
	if err := checkStops(ctx, session, nodeStates, precondition.Scaling, nodeStates.ExpectedValidators().Without(pods)); err != nil {
		return false, err
	}
	var refusal error
	for _, ordinal := range pods.Without(nodeStates.ExpectedValidators()) {
		start := precondition.Subject{Session: session, Ordinal: ordinal,
			Purpose: precondition.Scaling, Action: precondition.Start, NodeStates: nodeStates}
		if err := precondition.CheckAll(ctx, start); err != nil {
			refusal = cmp.Or(refusal, err)
			pods = slices.DeleteFunc(slices.Clone(pods), func(other int) bool {
				return other == ordinal || other > ordinal && nodeStates.SharedStatefulSet != nil
			})
		}
	}
	if running := nodeStates.ExpectedValidators(); len(pods.Without(running)) > 0 && len(running) > 0 {
		// A new pod shares a ConfigMap with all others or with none. Without this record, it would only count as older than an edit.
		_ = session.ObserveConfigMaps(ctx, nodeStates, running[:1])
	}
	change := session.WorkloadWriteAuth()
	change.CopySourceImage = nodeStates.CopySourceImage
	changed, err = session.Workload.ScaleTo(ctx, pods, change)
	return changed, cmp.Or(err, refusal)
}

// StartNode starts a node whose own workload is scaled to zero.
func StartNode(ctx context.Context, session *step.Session, purpose precondition.Purpose, ordinal int) error {
	if refusal := checkNodePreconditions(ctx, session, purpose, precondition.Start, ordinal); refusal != nil {
		if nodeStates, err := session.Workload.List(ctx); err != nil || !nodeStates.ByOrdinal[ordinal].ExpectsPod {
			return refusal
		}
		return nil // the workload is scaled up already, so the refusal does not matter
	}
	return session.Workload.SetRunning(ctx, ordinal, true, session.WorkloadWriteAuth())
}

// FenceOldNode stops a node in the cluster that its key was moved out of. It also keeps the node's StatefulSet from
// starting another pod, which could double-sign.
func FenceOldNode(ctx context.Context, session *step.Session, ordinal int, cluster string) error {
	if err := checkNodePreconditions(ctx, session, precondition.Move, precondition.Stop, ordinal); err != nil {
		return err
	}
	return workload.Fence(ctx, session.Clients.ForCluster(cluster), session.Layout.StatefulSetName(ordinal), session.WorkloadWriteAuth())
}

// DeleteSurplusPods deletes the pods that a scale-down is about to remove, if the chain could not tolerate the same
// number of evictions.
//
// The reason is a gap in PodDisruptionBudgets. Suppose that a StatefulSet is scaled from 5 pods to 4, with
// maxUnavailable 1. The budget now requires only 3 healthy pods, but counts 5 until the removed pod terminates. A node
// drain could then evict two of the remaining validators instead of one. A pod that was deleted beforehand no longer
// counts as healthy.
func DeleteSurplusPods(ctx context.Context, session *step.Session, observed *census.Census, surplus roster.Ordinals) error {
	if len(surplus) == 0 || plan.ToleratesSurplusEvictions(session.Network, observed, surplus) || guardswitch.DisabledByTest("surplus-pods") {
		return nil
	}
	if err := checkStops(ctx, session, observed.NodeStates, precondition.Scaling, surplus); err != nil {
		return err
	}
	var deletions []PodDeletion
	for _, ordinal := range surplus {
		// If the operation ends before the scale-down, a StatefulSet safely recreates the deleted pod. Two kinds of
		// pods are skipped:
		//   - pods of a Deployment, because the new pod would start while the old pod still runs
		//   - pods with an unfinished restart (a Transition)
		pod, entry := observed.NodeStates.ByOrdinal[ordinal].Pod, network.RosterEntryOf(session.Network, ordinal)
		if workload.IsReady(pod) && workload.OwnerOf(pod).Kind == roster.StatefulSet &&
			entry != nil && entry.Transition == nil {
			deletions = append(deletions, PodDeletion{Ordinal: ordinal, Pod: pod})
		}
	}
	err := New(session, readiness.Timeouts{}).Stop(ctx,
		StopRequest{Purpose: precondition.SurplusPodRemoval, Deletions: deletions, NodeStates: observed.NodeStates})
	if RefusalsIn(err) != nil { // the scale-down will stop the pods whose deletion was refused
		return nil
	}
	if fault.HasCode(err, fault.Config) { // the Role might allow scaling, but not the deletion of pods
		session.Log.Warn("a node drain can evict a validator until the removed pods terminate", "error", err)
		return nil
	}
	return err
}
