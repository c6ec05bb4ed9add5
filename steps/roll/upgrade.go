package roll

import (
	"context"
	"time"

	"github.com/rollcall-dev/rollcall/internal/step"
)

// WithReadyTimeout returns a variant of the roll step that waits for the given time until a pod is ready, regardless of
// the ReadyTimeout in the environment.
func WithReadyTimeout(timeout time.Duration) step.Step {
	return step.New(Step.Name(), summary, func(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
		cfg.ReadyTimeout = timeout
		return run(ctx, s, cfg)
	}, requiresLock)
}
