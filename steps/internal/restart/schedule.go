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

// onlyUnscheduled reports whether the new pod template is not to blame for any of the failed restarts. Each pod
// either could not have been scheduled with its previous revision either, or was created too late to prevent a
// jailing.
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

// jailedBeforeStart reports whether a validator was jailed before its new pod was created. That happens if the
// previous pod was on an unreachable Kubernetes node.
func (g *Runner) jailedBeforeStart(ordinal int) bool {
	t := g.Pending(ordinal)
	if !g.jailed(ordinal) || t.JailHeight == 0 || !transition.Revertible(t) {
		return false
	}
	c := g.Last
	pod, jailedAt := c.Units.Each[ordinal].Pod, c.BlockTime.Add(-time.Duration(c.Height-t.JailHeight)*c.Interval)
	if pod == nil || string(pod.UID) == t.Pod {
		return true
	}
	return pod.CreationTimestamp.After(jailedAt) && workload.LastExit(pod) == nil
}
