package rotate

import (
	"context"
	"time"

	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// defaultLastBlockTimeout bounds the wait for the last block that the old key signs, when a later run finishes the
// rotation. It equals the default of the rotate step's rotateTimeout.
var defaultLastBlockTimeout = step.WaitLimit{Blocks: 10, MinDuration: time.Minute}

// Handlers returns the actions of a key rotation.
func Handlers(s *step.Session, runner *restart.Runner) restart.Handlers {
	rot := &rotation{Runner: runner, session: s}
	return restart.Handlers{
		transition.RegisterKey: restart.ForEach(func(ctx context.Context, ordinal int) error {
			_, err := rot.changeOnChain(ctx, ordinal, defaultLastBlockTimeout)
			return err
		}),
		transition.Stop: restart.ForEach(rot.stopPod),
	}
}
