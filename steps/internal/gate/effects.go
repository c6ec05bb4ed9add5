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
}

// Await is step.Session.WaitBlocks for a poll that may decide on effects.
func (g *Gate) Await(ctx context.Context, what string, limit step.Limit, every time.Duration, poll func(context.Context, *step.Pulse, *Effects) (done bool, waiting string, err error)) error {
	return g.s.WaitBlocks(ctx, what, limit, every, func(ctx context.Context, pulse *step.Pulse) (bool, string, error) {
		return WithEffects(g.s, func(ctx context.Context, then *Effects) (bool, string, error) { return poll(ctx, pulse, then) })(ctx)
	})
}

// WithEffects returns the condition of a wait that carries out the effects of each poll after it.
func WithEffects(s *step.Session, poll func(context.Context, *Effects) (done bool, waiting string, err error)) func(context.Context) (bool, string, error) {
	return func(ctx context.Context) (bool, string, error) {
		var then Effects
		var failure error
		done, waiting, err := poll(ctx, &then)
		if then.HeldBack != nil {
			failure = workload.StartHeldBack(ctx, s.Clients, then.HeldBack, s.Change())
		}
		if fault.Is(failure, fault.Config) { // the controller still starts the pods, one after another
			waiting, failure = waiting+"; "+step.Quote(ctx, failure), nil
		}
		if failure == nil && then.Restart != nil {
			failure = then.Restart(ctx)
		}
		if done && fault.Is(failure, fault.Transient) { // another poll would discard the result
			failure = nil
		}
		return done, waiting, cmp.Or(failure, err)
	}
}
