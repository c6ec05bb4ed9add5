package gate

import (
	"cmp"
	"context"
	"time"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Effects are the changes of pods on which a poll has decided. A poll only observes and decides, so that
// none of its conclusions rests on facts from before its own effect.
type Effects struct {
	// HeldBack, if set, has the pods created that a StatefulSet with OrderedReady holds back.
	HeldBack *workload.Units
	// Restart, if set, replaces pods.
	Restart func(context.Context) error
	// Enlarge, if set, adds restarts to the batch. Its error ends the wait.
	Enlarge func(context.Context) error
}

// EffectPoll is a poll that may decide on effects.
type EffectPoll func(context.Context, *step.Pulse, *Effects) (step.Outcome, error)

// Await is step.Session.WaitBlocks for a poll that may decide on effects.
func (g *Gate) Await(ctx context.Context, what string, limit step.Limit, every time.Duration, poll EffectPoll) error {
	return g.s.WaitBlocks(ctx, what, limit, every, func(ctx context.Context, pulse *step.Pulse) (step.Outcome, error) {
		return WithEffects(g.s, func(ctx context.Context, then *Effects) (step.Outcome, error) { return poll(ctx, pulse, then) })(ctx)
	})
}

// WithEffects returns a poll that carries out the effects of the given poll after it.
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
