package restart

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/kube/schedule"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// errUnscheduled is wrapped in the error of a restart whose new pod was not scheduled in time, for a reason other than
// its template.
var errUnscheduled = errors.New("the new pod could not be scheduled")

// failedRegardlessOfTemplate reports whether every failed restart has a cause other than the new pod template. There are two
// such causes:
//   - The pod is unschedulable, and its previous revision has the same scheduling constraints.
//   - The pod was created only after its validator had been jailed.
func (r *Runner) failedRegardlessOfTemplate(ctx context.Context, failed roster.Ordinals) bool {
	return len(failed) > 0 && !slices.ContainsFunc(failed, func(o int) bool {
		if !r.unscheduledNodes.Has(o) {
			return !r.wasJailedBeforeStart(o)
		}
		record := r.PendingTransition(o)
		from, fromErr := workload.RevisionTemplate(ctx, r.session.ClientsOf(o), record.FromRevision)
		to, toErr := workload.RevisionTemplate(ctx, r.session.ClientsOf(o), record.ToRevision)
		return fromErr != nil || toErr != nil || !schedule.HaveSameConstraints(from.Spec, to.Spec)
	})
}

// wasJailedBeforeStart reports whether a validator was jailed before its new pod was created. That can happen if the
// previous pod was on an unreachable Kubernetes node, where its deletion could not finish.
func (r *Runner) wasJailedBeforeStart(ordinal int) bool {
	record := r.PendingTransition(ordinal)
	if !r.isJailed(ordinal) || record.JailHeight == 0 || !transition.CanRollBack(record) {
		return false
	}
	snapshot := r.LastCensus
	pod := snapshot.NodeStates.ByOrdinal[ordinal].Pod
	jailedAt := snapshot.BlockTime.Add(-time.Duration(snapshot.Height-record.JailHeight) * snapshot.BlockInterval)
	if pod == nil || string(pod.UID) == record.Pod {
		return true
	}
	return pod.CreationTimestamp.After(jailedAt) && workload.LastExit(pod) == nil
}
