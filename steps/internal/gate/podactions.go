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
type PodActions struct {
	// StartDelayedPodsOf, if set, holds the workloads whose delayed pods are to be created. A pod is delayed if its
	// StatefulSet has the policy OrderedReady, and a pod with a lower ordinal is not ready.
	StartDelayedPodsOf *workload.NodeStates
	// Restart, if set, replaces pods.
	Restart func(context.Context) error
	// EnlargeBatch, if set, adds more nodes to the batch that is being restarted. Its error ends the wait.
	EnlargeBatch func(context.Context) error
}

// PollWithActions is one poll of a wait. It requests changes to pods by setting fields of its PodActions argument.
type PollWithActions func(context.Context, *step.BlockMonitor, *PodActions) (step.PollResult, error)

// WaitWithActions is like step.Session.WaitOnBlocks, and applies the requested PodActions after each poll. goal is the
// text that follows "waiting for" in messages.
func (g *Gate) WaitWithActions(ctx context.Context, goal string, limit step.WaitLimit, interval time.Duration, poll PollWithActions) error {
	return g.session.WaitOnBlocks(ctx, goal, limit, interval, func(ctx context.Context, blockMonitor *step.BlockMonitor) (step.PollResult, error) {
		return WithPodActions(g.session, func(ctx context.Context, actions *PodActions) (step.PollResult, error) {
			return poll(ctx, blockMonitor, actions)
		})(ctx)
	})
}

// WithPodActions returns a poll that calls the given poll, and then applies the PodActions that it has requested.
func WithPodActions(session *step.Session, poll func(context.Context, *PodActions) (step.PollResult, error)) step.Poll {
	return func(ctx context.Context) (step.PollResult, error) {
		var actions PodActions
		outcome, err := poll(ctx, &actions)
		if actions.EnlargeBatch != nil {
			outcome.Failure = actions.EnlargeBatch(ctx)
		}
		var actionErr error
		if actions.StartDelayedPodsOf != nil {
			actionErr = workload.CreateBlockedPods(ctx, session.Clients, actions.StartDelayedPodsOf, session.WorkloadWriteAuth())
		}
		if fault.HasCode(actionErr, fault.Config) {
			// The failure to create the delayed pods is not fatal: the StatefulSet controller still starts them, one
			// after another.
			outcome.WaitingFor, actionErr = outcome.WaitingFor+"; "+step.QuoteError(ctx, actionErr), nil
		}
		if actionErr == nil && actions.Restart != nil {
			actionErr = actions.Restart(ctx)
		}
		if outcome.Done && fault.HasCode(actionErr, fault.Transient) {
			// The poll has reached its goal. A transient error would make the loop poll again and discard that success,
			// so ignore the error.
			actionErr = nil
		}
		return outcome, cmp.Or(actionErr, err)
	}
}
