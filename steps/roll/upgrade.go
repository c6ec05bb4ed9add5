package roll

import (
	"context"
	"time"

	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
)

// MigrationLimit is the default of an upgrade's readyTimeout: a migration may take long.
const MigrationLimit = upgrade.MigrationLimit

// WithReadyTimeout returns the roll step with a ReadyTimeout that overrides the environment's.
func WithReadyTimeout(d time.Duration) step.Step {
	return step.New(Step.Name(), summary, func(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
		c.ReadyTimeout = d
		return run(ctx, s, c)
	}, underLock)
}
