package rotate

import (
	"context"
	"time"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// lastBlockLimit bounds the wait for the old key's last block when a later run finishes the rotation. It equals the
// default of the step's rotateTimeout.
var lastBlockLimit = step.Limit{Blocks: 10, Floor: time.Minute}

// Finish continues the rotation of an earlier run.
func Finish(ctx context.Context, s *step.Session, g *restart.Runner, batch roster.Ordinals, _ *workload.Units) error {
	rot, ordinal := &rotation{g, s}, batch[0]
	if _, err := rot.changeOnChain(ctx, ordinal, lastBlockLimit); err != nil || g.Pending(ordinal) == nil {
		return err
	}
	return rot.restartPod(ctx, ordinal)
}
