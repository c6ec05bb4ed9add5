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

// errUnscheduled is in the error of a restart whose new pod found no Kubernetes node, for a reason other
// than its template.
var errUnscheduled = errors.New("the new pod could not be scheduled")

// onlyUnscheduled reports whether the last proof failed only for pods that the scheduler would not have
// placed with their previous revision either, or that were created too late.
func (g *Runner) onlyUnscheduled(ctx context.Context, failed roster.Ordinals) bool {
	return len(failed) > 0 && !slices.ContainsFunc(failed, func(o int) bool {
		if !g.unscheduled.Has(o) {
			return !g.jailedBeforeStart(o)
		}
		t := g.Pending(o)
		from, fromErr := workload.RevisionTemplate(ctx, g.s.ClientsOf(o), t.FromRevision)
		to, toErr := workload.RevisionTemplate(ctx, g.s.ClientsOf(o), t.ToRevision)
		return fromErr != nil || toErr != nil || !schedule.Alike(from.Spec, to.Spec)
	})
}

// jailedBeforeStart reports whether a validator's new pod was created only after its jailing, as when its
// predecessor was on a lost Kubernetes node.
func (g *Runner) jailedBeforeStart(ordinal int) bool {
	t := g.Pending(ordinal)
	if !g.jailed(ordinal) || t.JailHeight == 0 || !transition.Revertible(t) {
		return false
	}
	c := g.Last
	pod, jailedAt := c.Units.Each[ordinal].Pod, c.BlockTime.Add(-time.Duration(c.Height-t.JailHeight)*c.Interval)
	return pod == nil || string(pod.UID) == t.Pod || pod.CreationTimestamp.After(jailedAt) && workload.LastExit(pod) == nil
}
