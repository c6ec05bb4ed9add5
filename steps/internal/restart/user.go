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

// ErrYields ends a wait whose lock an upgrade needs.
var ErrYields = errors.New("an upgrade needs the lock")

// AwaitUser waits until a user's action has had an effect, and stalls the transition if it has
// none in time, or an upgrade needs the lock. For an inherited transition it checks only once.
func (g *Runner) AwaitUser(ctx context.Context, ordinal int, action string, acted func(context.Context, *gate.Effects) (step.Outcome, error)) error {
	limit := step.Limit{Blocks: 1, Floor: g.Patience.ReadyTimeout}
	if g.Inherited {
		limit = step.Limit{}
	}
	const what = "the new signer"
	err := g.Await(ctx, what, limit, g.Patience.ReadyPoll, func(ctx context.Context, pulse *step.Pulse, then *gate.Effects) (step.Outcome, error) {
		outcome, err := acted(ctx, then)
		if !outcome.Ends() && (err == nil || fault.Is(err, fault.Transient)) && g.UpgradeWaits(ctx, pulse) {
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
