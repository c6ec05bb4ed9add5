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

// This file confirms that the chain is still halted immediately before a pod is deleted. Rollcall skips the quorum
// check on a halted chain. However, the halt can end while Rollcall updates the status and waits for the StatefulSet
// controller, and deleting the pods would then halt the chain again.

const (
	// recheckTimeout bounds the confirmation. The halt was verified before, so a timeout counts as still halted.
	recheckTimeout = 2 * time.Second
	// recheckValidity is how long the deletions of a batch reuse one confirmation.
	recheckLife = time.Second
	// recheckSources is the number of nodes that are asked for a new block.
	recheckSources = 3
)

var errResumed = errors.New("the chain is resuming")

// HaltEndDetector returns the function for StopRequest.IsHaltEnding. The census is the observed state of the halted
// chain from which the nodes were chosen. The function reports true if there is a new block, or if one of the nodes
// has become ready and may be about to vote.
func (g *Gate) Resumed(observed *census.Census, nodes roster.Ordinals) func(context.Context) bool {
	return func(ctx context.Context) bool {
		current, err := g.s.Workload.List(ctx)
		for _, ordinal := range nodes {
			oldPod := observed.Units.Each[ordinal].Pod
			if err != nil || oldPod == nil || workload.Ready(oldPod) {
				continue
			}
			if pod := current.Each[ordinal].Pod; workload.Ready(pod) && pod.UID == oldPod.UID {
				return true
			}
		}
		return g.s.Advanced(ctx, observed, recheckSources)
	}
}

// haltCheck shares the result of StopRequest.IsHaltEnding among concurrent pod deletions.
type haltCheck struct {
	resumed func(context.Context) bool
	turn    chan struct{} // a mutex whose wait can be canceled
	checked time.Time
	err     error
}

// haltRecheckOf returns the function that runs immediately before each pod deletion of a request; nil if the request
// does not depend on a halt.
func recheckOf(request Request) func(context.Context) error {
	if request.Resumed == nil || control.Disabled("halt-proof") {
		return nil
	}
	shared := &haltCheck{resumed: request.Resumed, turn: make(chan struct{}, 1)}
	return shared.check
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
