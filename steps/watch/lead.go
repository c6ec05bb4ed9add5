package watch

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/reconciler"
	"github.com/rollcall-dev/rollcall/steps/run"
)

// Lead does the work of the watcher that has won the leader election, until ctx ends: it watches the network and
// reconciles it. Lead itself runs no election and no metrics server. The test simulator runs the watcher through this
// function.
func Lead(ctx context.Context, s *step.Session, c Config) error {
	w := newWatcher(s, c, func(ctx context.Context, o reconciler.Options) (reconciler.Outcome, error) {
		return reconciler.ReconcileOnce(ctx, s, o, run.Operate)
	})
	if err := w.awaitNetwork(ctx); err != nil || ctx.Err() != nil {
		return err
	}
	return w.runAsLeader(ctx)
}
