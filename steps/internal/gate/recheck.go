package gate

import (
	"context"
	"errors"
	"time"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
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
	recheckValidity = time.Second
	// recheckNodeCount is the number of nodes that are asked for a new block.
	recheckNodeCount = 3
)

// errChainResuming is wrapped in the error of a deletion that is skipped because the halt is ending.
var errChainResuming = errors.New("the chain is resuming")

// HaltEndDetector returns the function for StopRequest.IsHaltEnding. observed is the state of the pods and the halted
// chain at the time when the caller chose the nodes to stop. The function reports true if there is a new block, or if
// one of the nodes has become ready and might be about to vote.
func (g *Gate) HaltEndDetector(observed *census.Census, nodes roster.Ordinals) func(context.Context) bool {
	return func(ctx context.Context) bool {
		current, err := g.session.Workload.List(ctx)
		for _, ordinal := range nodes {
			oldPod := observed.NodeStates.ByOrdinal[ordinal].Pod
			if err != nil || oldPod == nil || workload.IsReady(oldPod) {
				continue
			}
			if pod := current.ByOrdinal[ordinal].Pod; workload.IsReady(pod) && pod.UID == oldPod.UID {
				return true
			}
		}
		return g.session.HasNewBlockSince(ctx, observed, recheckNodeCount)
	}
}

// haltCheck shares the result of StopRequest.IsHaltEnding among concurrent pod deletions.
type haltCheck struct {
	isHaltEnding func(context.Context) bool
	lock         chan struct{} // a mutex whose wait can be canceled
	checkedAt    time.Time
	err          error
}

// haltRecheckOf returns the function that runs immediately before each pod deletion of a request; nil if the request
// does not depend on a halt.
func haltRecheckOf(request StopRequest) func(context.Context) error {
	if request.IsHaltEnding == nil || guardswitch.DisabledByTest("halt-proof") {
		return nil
	}
	shared := &haltCheck{isHaltEnding: request.IsHaltEnding, lock: make(chan struct{}, 1)}
	return shared.check
}

func (h *haltCheck) check(ctx context.Context) error {
	select {
	case h.lock <- struct{}{}:
		defer func() { <-h.lock }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if h.err != nil || time.Since(h.checkedAt) < recheckValidity {
		return h.err
	}
	ctx, cancel := context.WithTimeout(ctx, recheckTimeout)
	defer cancel()
	if h.isHaltEnding(ctx) {
		h.err = fault.New(fault.Transient, "no further pod is deleted, because %w: %w", errChainResuming, workload.ErrChecksExpired)
	}
	h.checkedAt = time.Now()
	return h.err
}
