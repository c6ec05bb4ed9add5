// Package waitready waits until new pods are ready and synced, and removed pods are gone.
//
// After a scale-up, every desired validator has a ready pod. Its node runs with the validator's
// key on the correct chain, has peers, and is within two blocks of the latest height. Of the
// validators that the plan will stake, only one must be ready: the stake step waits for the
// others while the first ones join.
//
// After a scale-down, the removed pods no longer exist and the chain has produced a block
// without them. If the chain halts instead, the step restores the pods, which may have connected
// the other nodes. Their validators stay unstaked, and the desired count stays as requested.
//
// Startup errors are reported with the message from Kubernetes. The step waits for the full
// timeout if an error can resolve itself, such as a late Kubernetes node or volume, or a
// container that crashes a few times. It fails early if an error needs intervention, such as a
// missing image. A new pod that fails to start and was never staked is removed again, unless its
// remedy is a roll, a resync or an upgrade.
package waitready

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/membership"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
)

// Config of the step.
type Config struct {
	step.Common
	Patience
}

// Patience holds the timeouts of the waits for pods and their nodes.
type Patience = readiness.Patience

// Step is wait-ready.
var Step = step.New("wait-ready", "wait until new validators are synced and removed pods are gone", run, step.UnderLock("nothing to wait for"))

func run(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
	return membership.AwaitScale(ctx, s, c.Patience)
}

// Await waits until the desired validators' pods are ready and their nodes are synced. Of the joining validators,
// only one must be ready. It returns the joining validators that are not ready yet.
func Await(ctx context.Context, s *step.Session, p Patience, joining []int) (late []int, err error) {
	return membership.Await(ctx, s, p, joining)
}
