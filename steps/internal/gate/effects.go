package gate

import (
	"cmp"
	"context"
	"time"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Effects are the changes to pods that one poll of a wait requests. They are applied after the poll, so that the
// poll never draws a conclusion from state that it has read before its own change.
type Effects struct {
	// HeldBack, if set, requests the creation of the pods that an OrderedReady StatefulSet delays behind an unready pod.
	HeldBack *workload.Units
	// Restart, if set, replaces pods.
	Restart func(context.Context) error
	// Enlarge, if set, adds more nodes to the batch that is being restarted. Its error ends the wait.
	Enlarge func(context.Context) error
}

// EffectPoll is one poll of a wait. It requests changes to pods by setting fields of its Effects argument.
type EffectPoll func(context.Context, *step.Pulse, *Effects) (step.Outcome, error)

// Await is like step.Session.WaitBlocks, and applies the requested Effects after each poll.
func (g *Gate) Await(ctx context.Context, what string, limit step.Limit, every time.Duration, poll EffectPoll) error {
	return g.s.WaitBlocks(ctx, what, limit, every, func(ctx context.Context, pulse *step.Pulse) (step.Outcome, error) {
		return WithEffects(g.s, func(ctx context.Context, then *Effects) (step.Outcome, error) { return poll(ctx, pulse, then) })(ctx)
	})
}

// WithEffects returns a poll that calls the given poll, and then applies the Effects that it has requested.
func WithEffects(s *step.Session, poll func(context.Context, *Effects) (step.Outcome, error)) step.Poll {
	return func(ctx context.Context) (step.Outcome, error) {
		var then Effects
		outcome, err := poll(ctx, &then)
		if then.Enlarge != nil {
			outcome.Failure = then.Enlarge(ctx)
		}
		var effectErr error
		if then.HeldBack != nil {
			effectErr = workload.StartHeldBack(ctx, s.Clients, then.HeldBack, s.Change())
		}
		if fault.Is(effectErr, fault.Config) { // the controller still starts the pods, one after another
			outcome.Waiting, effectErr = outcome.Waiting+"; "+step.Quote(ctx, effectErr), nil
		}
		if effectErr == nil && then.Restart != nil {
			effectErr = then.Restart(ctx)
		}
		if outcome.Done && fault.Is(effectErr, fault.Transient) { // another poll would discard the result
			effectErr = nil
		}
		return outcome, cmp.Or(effectErr, err)
	}
}
