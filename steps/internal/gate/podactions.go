package gate

import (
	"cmp"
	"context"
	"time"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// This file lets the poll function of a wait loop request changes to pods, which the loop then applies.

// PodActions are the changes to pods that one poll requests. They are applied after the poll has returned. The poll
// therefore never draws a conclusion from state that its own change has made outdated.
type Effects struct {
	// StartDelayedPodsOf, if set, creates the pods of these workloads that a StatefulSet with the policy OrderedReady
	// delays behind an unready pod.
	HeldBack *workload.Units
	// Restart, if set, replaces pods.
	Restart func(context.Context) error
	// EnlargeBatch, if set, adds more nodes to the batch that is being restarted. Its error ends the wait.
	Enlarge func(context.Context) error
}

// PollWithActions is one poll of a wait. It requests changes to pods by setting fields of its PodActions argument.
type EffectPoll func(context.Context, *step.Pulse, *Effects) (step.Outcome, error)

// WaitWithActions is like step.Session.WaitBlocks, and applies the requested PodActions after each poll. goal
// completes the message "waiting for".
func (g *Gate) Await(ctx context.Context, goal string, limit step.Limit, interval time.Duration, poll EffectPoll) error {
	return g.s.WaitBlocks(ctx, goal, limit, interval, func(ctx context.Context, progress *step.Pulse) (step.Outcome, error) {
		return WithEffects(g.s, func(ctx context.Context, actions *Effects) (step.Outcome, error) {
			return poll(ctx, progress, actions)
		})(ctx)
	})
}

// WithPodActions returns a poll that calls the given poll, and then applies the PodActions that it has requested.
func WithEffects(session *step.Session, poll func(context.Context, *Effects) (step.Outcome, error)) step.Poll {
	return func(ctx context.Context) (step.Outcome, error) {
		var actions Effects
		outcome, err := poll(ctx, &actions)
		if actions.Enlarge != nil {
			outcome.Failure = actions.Enlarge(ctx)
		}
		var actionErr error
		if actions.HeldBack != nil {
			actionErr = workload.StartHeldBack(ctx, session.Clients, actions.HeldBack, session.Change())
		}
		if fault.Is(actionErr, fault.Config) {
			// Not fatal: the StatefulSet controller still starts the pods, one after another.
			outcome.Waiting, actionErr = outcome.Waiting+"; "+step.Quote(ctx, actionErr), nil
		}
		if actionErr == nil && actions.Restart != nil {
			actionErr = actions.Restart(ctx)
		}
		if outcome.Done && fault.Is(actionErr, fault.Transient) {
			// The wait has succeeded, and a retry would discard that result.
			actionErr = nil
		}
		return outcome, cmp.Or(actionErr, err)
	}
}
