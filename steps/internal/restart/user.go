package restart

import (
	"context"
	"errors"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// ErrYields ends a wait because a chain upgrade needs the network's lock.
var ErrYields = errors.New("an upgrade needs the lock")

// AwaitUser waits until a manual action, such as starting a remote signer, has taken effect. After a timeout, or if
// a chain upgrade needs the lock, it marks the validator's operation as stalled in the status. For an operation that
// an earlier run has left, it checks only once.
func (g *Runner) AwaitUser(
	ctx context.Context, ordinal int, action string, acted func(context.Context, *gate.Effects) (step.Outcome, error),
) error {
	limit := step.Limit{Blocks: 1, Floor: g.Patience.ReadyTimeout}
	if g.Inherited {
		limit = step.Limit{}
	}
	const what = "the new signer"
	err := g.Await(ctx, what, limit, g.Patience.ReadyPoll, func(ctx context.Context, pulse *step.Pulse, then *gate.Effects) (step.Outcome, error) {
		outcome, err := acted(ctx, then)
		keepsWaiting := !outcome.Ends() && (err == nil || fault.Is(err, fault.Transient))
		if keepsWaiting && g.UpgradeWaits(ctx, pulse) {
			return step.Failed(ErrYields), nil
		}
		outcome.Waiting = action
		return outcome, err
	})
	if !errors.Is(err, ErrYields) && !step.Expired(err, what) || ctx.Err() != nil {
		return err
	}
	name := g.s.Order.Name(ordinal)
	next := remedy.New("then follow it with: %s", remedy.On(transition.Of(g.Pending(ordinal)).Finisher, name))
	if g.Last != nil && workload.LastExit(g.Last.Units.Each[ordinal].Pod) != nil { // a node also exits if it only lacks its signer
		next = remedy.New("%s; if the node exits although the signer runs, %s and run %s", next, remedy.FixNode.As("fix the pod"), remedy.Roll(name))
	}
	return g.Stall(ctx, roster.Ordinals{ordinal}, g.s.AskForSigners(fault.New(fault.TimedOut, "waiting for %s", action).Hint("%s", next), []int{ordinal}))
}
