// Package waitready waits until new pods are ready and synced, and removed pods are gone.
//
// After a scale-up, every desired validator has a ready pod. Its node runs with the validator's key on the correct
// chain, has peers, and is within two blocks of the latest height. Of the validators that are about to be staked, only
// one must be ready: the stake step waits for the others while the first validators join.
//
// After a scale-down, the removed pods no longer exist and the chain has produced a block without them. If the chain
// halts instead, the step restores the pods, because the other nodes may have been connected to each other through
// them. The restored validators stay unstaked, and the desired count stays as requested.
//
// Startup errors are reported with the message from Kubernetes. The step waits for the full timeout if an error can
// resolve itself, such as a late Kubernetes node or volume, or a container that crashes a few times. It fails early if
// an error needs intervention, such as a missing image. A new pod that fails to start and was never staked is removed
// again. The pod is kept if a rolling restart, a resync or an upgrade would fix it.
package waitready

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/membership"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// Config holds the step's settings, which are read from environment variables.
type Config struct {
	step.Common
	readiness.Timeouts
}

// Step is the wait-ready command.
var Step = step.New("wait-ready", "wait until new validators are synced and removed pods are gone", run, step.RequiresLock("nothing to wait for"))

func run(ctx context.Context, s *step.Session, cfg Config) (step.Result, error) {
	return membership.AwaitScale(ctx, s, cfg.Timeouts)
}
