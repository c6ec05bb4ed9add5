package waitready

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// Watcher tracks why the validators' pods do not start.
type Watcher struct{ pods *readiness.Watcher }

// NewWatcher returns a watcher for the pods of the session's network.
func NewWatcher(s *step.Session, timeouts Patience) *Watcher {
	return &Watcher{pods: readiness.NewWatcher(s, timeouts)}
}

// Look checks the pods of the validators with the given ordinals. It returns an error for a pod that cannot start
// without intervention.
func (w *Watcher) Look(ctx context.Context, workloads *workload.NodeStates, ordinals roster.Ordinals) error {
	return w.pods.Check(ctx, workloads, ordinals)
}

// Text returns why a validator's pod does not start, or an empty string if no cause is known.
func (w *Watcher) Text(ordinal int) string { return w.pods.StartErrorText(ordinal) }
