package reconcile

import (
	"context"
	"sync"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/rollcall-dev/rollcall/internal/guard"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/workload"
)

// guard has node drains wait while they must not take a validator, if there are budgets to do
// that by. atWork: a run changes the network, or begins to.
func (o *Outcome) guard(ctx context.Context, s *step.Session, budgets []string, atWork bool) {
	if len(budgets) == 0 {
		return
	}
	g := guard.Guard{Clients: s.Clients, Budgets: budgets, Log: s.Log, Now: s.Now}
	// The nodes may have taken seconds to answer: a pod that has gone meanwhile counts.
	units := sync.OnceValues(func() (*workload.Units, error) { return s.Workload.List(ctx) })
	o.Waits, o.Unguarded = g.Set(ctx, func(covers labels.Selector) string {
		switch {
		case atWork || o.Ending == Busy:
			return "a run is at work"
		case o.found == nil:
			return "nobody can tell who signs"
		}
		now, err := units()
		if err != nil {
			return "nobody can tell which pods run"
		}
		return plan.RefuseDrain(s.Network, o.found, now, covers)
	})
}
