package waitready

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// Watcher tracks why pods do not start.
type Watcher struct{ pods *readiness.Watcher }

// NewWatcher returns a watcher for the pods of the session's network.
func NewWatcher(s *step.Session, p Patience) *Watcher { return &Watcher{readiness.NewWatcher(s, p)} }

// Look checks the validators' pods, and returns an error for a pod that cannot start without intervention.
func (w *Watcher) Look(ctx context.Context, u *workload.Units, of roster.Ordinals) error {
	return w.pods.Check(ctx, u, of)
}

// Text returns why a validator's pod does not start; empty if no cause is known.
func (w *Watcher) Text(ordinal int) string { return w.pods.Text(ordinal) }
