package gate

import (
	"context"
	"errors"
	"time"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file confirms that the chain is still halted immediately before a pod is deleted. The quorum check is skipped
// on a halted chain, but the halt can end while the run updates the status and waits for the StatefulSet controller.

const (
	// recheckTimeout bounds the confirmation. The halt was verified before, so a timeout counts as still halted.
	recheckTimeout = 2 * time.Second
	// recheckLife is how long the deletions of a batch reuse one confirmation.
	recheckLife = time.Second
	// recheckSources is the number of nodes that are asked for a new block.
	recheckSources = 3
)

var errResumed = errors.New("the chain is resuming")

// Resumed returns the function for Request.Resumed. c is the snapshot of the halted chain from which nodes were
// chosen. The function reports true if there is a new block, or if one of those nodes has become ready and may be
// about to vote.
func (g *Gate) Resumed(c *census.Census, nodes roster.Ordinals) func(context.Context) bool {
	return func(ctx context.Context) bool {
		now, err := g.s.Workload.List(ctx)
		for _, o := range nodes {
			before := c.Units.Each[o].Pod
			if err != nil || before == nil || workload.Ready(before) {
				continue
			}
			if pod := now.Each[o].Pod; workload.Ready(pod) && pod.UID == before.UID {
				return true
			}
		}
		return g.s.Advanced(ctx, c, recheckSources)
	}
}

// haltCheck shares the result of Request.Resumed among the concurrent deletions of a batch.
type haltCheck struct {
	resumed func(context.Context) bool
	turn    chan struct{} // a mutex whose wait can be canceled
	checked time.Time
	err     error
}

// recheckOf returns the workload.Replacement.Recheck of a request; nil if the request does not depend on a halt.
func recheckOf(r Request) func(context.Context) error {
	if r.Resumed == nil || control.Disabled("halt-proof") {
		return nil
	}
	h := &haltCheck{resumed: r.Resumed, turn: make(chan struct{}, 1)}
	return h.check
}

func (h *haltCheck) check(ctx context.Context) error {
	select {
	case h.turn <- struct{}{}:
		defer func() { <-h.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if h.err != nil || time.Since(h.checked) < recheckLife {
		return h.err
	}
	ctx, cancel := context.WithTimeout(ctx, recheckTimeout)
	defer cancel()
	if h.resumed(ctx) {
		h.err = fault.New(fault.Transient, "no further pod is deleted, because %w: %w", errResumed, workload.ErrLate)
	}
	h.checked = time.Now()
	return h.err
}
