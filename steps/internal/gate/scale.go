package gate

import (
	"cmp"
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/admission"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// This file stops and starts chain nodes by changing the replicas of their workloads. Package admission has the
// safety checks for each stop and start. A node is identified by its ordinal, its number in the network.

func admit(ctx context.Context, session *step.Session, purpose admission.Purpose, action admission.Action, ordinal int) error {
	return admission.Refuse(ctx, admission.Subject{Session: session, Ordinal: ordinal, Purpose: purpose, Action: action})
}

// Scale starts and stops validator pods so that exactly the given ordinals run. If a stop is refused, nothing
// changes. If a start is refused, the other pods still start, because their validators may be missing blocks. In a
// shared StatefulSet, however, the pods with higher ordinals than the refused pod cannot start either.
func Scale(ctx context.Context, session *step.Session, nodeStates *workload.Units, pods roster.Ordinals) (changed bool, err error) {
	for _, ordinal := range nodeStates.Asked().Without(pods) {
		if err := admit(ctx, session, admission.Scaling, admission.Stop, ordinal); err != nil {
			return false, err
		}
	}
	var refusal error
	for _, ordinal := range pods.Without(nodeStates.Asked()) {
		start := admission.Subject{Session: session, Ordinal: ordinal,
			Purpose: admission.Scaling, Action: admission.Start, Units: nodeStates}
		if err := admission.Refuse(ctx, start); err != nil {
			refusal = cmp.Or(refusal, err)
			pods = slices.DeleteFunc(slices.Clone(pods), func(other int) bool { return other == ordinal || other > ordinal && nodeStates.Set != nil })
		}
	}
	change := session.Change()
	change.CopyImage = nodeStates.CopyImage
	changed, err = session.Workload.Run(ctx, pods, change)
	return changed, cmp.Or(err, refusal)
}

// StartNode starts a node whose own workload is scaled to zero.
func StartNode(ctx context.Context, session *step.Session, purpose admission.Purpose, ordinal int) error {
	if refusal := admit(ctx, session, purpose, admission.Start, ordinal); refusal != nil {
		if u, err := session.Workload.List(ctx); err != nil || !u.Each[ordinal].Asked {
			return refusal
		}
		return nil // it runs already
	}
	return session.Workload.SetRunning(ctx, ordinal, true, session.Change())
}

// FenceOldNode stops a node in the cluster that its key was moved out of. It also keeps the node's StatefulSet from
// starting another pod, which could double-sign.
func Fence(ctx context.Context, session *step.Session, ordinal int, cluster string) error {
	if err := admit(ctx, session, admission.Move, admission.Stop, ordinal); err != nil {
		return err
	}
	return workload.Fence(ctx, session.Clients.In(cluster), session.Order.StatefulSet(ordinal), session.Change())
}

// DeleteSurplusPods deletes the pods that a scale-down is about to remove, if the chain could not tolerate the same
// number of evictions. The census is the observed state of the pods and the chain.
//
// The reason is a gap in PodDisruptionBudgets. After a scale-down, the budget expects fewer pods, but counts a
// removed pod as healthy until it terminates. Each such pod would therefore allow the eviction of another validator.
func DeleteSurplus(ctx context.Context, session *step.Session, observed *census.Census, surplus roster.Ordinals) error {
	if len(surplus) == 0 || plan.AffordsSurplus(session.Network, observed, surplus) || control.Disabled("surplus-pods") {
		return nil
	}
	var deletions []Order
	for _, ordinal := range surplus {
		// The StatefulSet recreates the pod if the operation ends before the scale-down. Pods of a Deployment are
		// skipped, because the replacement would start while the old pod still runs.
		pod, entry := observed.Units.Each[ordinal].Pod, network.Entry(session.Network, ordinal)
		if workload.Ready(pod) && workload.OwnerOf(pod).Kind == roster.StatefulSet &&
			entry != nil && entry.Transition == nil {
			deletions = append(deletions, Order{Ordinal: ordinal, Pod: pod})
		}
	}
	err := New(session, readiness.Patience{}).Stop(ctx, Request{Purpose: admission.Surplus, Orders: deletions, Units: observed.Units})
	if RefusalsIn(err) != nil { // the scale-down stops those pods anyway
		return nil
	}
	if fault.Is(err, fault.Config) { // the Role may allow scaling, but not the deletion of pods
		session.Log.Warn("a node drain can evict a validator until the removed pods terminate", "error", err)
		return nil
	}
	return err
}
