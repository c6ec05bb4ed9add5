package rotate

import (
	"context"
	"time"

	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// defaultLastBlockTimeout bounds the wait for the last block that the old key signs, when a later run finishes the
// rotation. It equals the default of the rotate step's rotateTimeout.
var defaultLastBlockTimeout = step.WaitLimit{Blocks: 10, MinDuration: time.Minute}

// Finish continues the key rotation that an interrupted run has left pending in the status. It registers the new key
// with the chain if necessary, and then restarts the pod. Keys are rotated one at a time, so batch holds one ordinal.
func Finish(ctx context.Context, s *step.Session, runner *restart.Runner, batch roster.Ordinals, _ *workload.NodeStates) error {
	rot, ordinal := &rotation{Runner: runner, session: s}, batch[0]
	_, err := rot.changeOnChain(ctx, ordinal, defaultLastBlockTimeout)
	if err != nil || runner.PendingTransition(ordinal) == nil { // nothing is pending if the rotation was abandoned
		return err
	}
	return rot.restartPod(ctx, ordinal)
}
