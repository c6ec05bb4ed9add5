package restart

import (
	"context"
	"errors"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/kube/schedule"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// errUnscheduled is in the error of a restart whose new pod found no Kubernetes node, for a reason other
// than its template.
var errUnscheduled = errors.New("the new pod could not be scheduled")

// onlyUnscheduled reports whether the last proof failed only for pods that the scheduler would not have
// placed with their previous revision either.
func (g *Runner) onlyUnscheduled(ctx context.Context, failed roster.Ordinals) bool {
	return len(failed) > 0 && !slices.ContainsFunc(failed, func(o int) bool {
		if !g.unscheduled.Has(o) {
			return true
		}
		t := g.Pending(o)
		from, fromErr := workload.RevisionTemplate(ctx, g.s.ClientsOf(o), t.FromRevision)
		to, toErr := workload.RevisionTemplate(ctx, g.s.ClientsOf(o), t.ToRevision)
		return fromErr != nil || toErr != nil || !schedule.Alike(from.Spec, to.Spec)
	})
}
