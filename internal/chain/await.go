package chain

import (
	"context"
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file has the loop that polls a chain until a condition holds, and that gives up when the chain halts.

const (
	// NoBlockLimit makes AwaitBlock wait for any number of blocks.
	NoBlockLimit = 1 << 40
	// idleCheckInterval is the time without a new block after which a wait checks whether the chain is idle. A chain
	// with create_empty_blocks = false is idle, and produces no block, until it receives a transaction.
	idleCheckInterval = 5 * time.Second
)

// Nodes gives access to the nodes of one chain.
type Nodes interface {
	Observer
	ChainID() string
	Endpoints() []Endpoint
	// TryNodes calls query with each node's endpoint and status, until a call succeeds or fails with an error for
	// which IsRetryable is false. query must be safe to repeat.
	TryNodes(ctx context.Context, query func(endpoint Endpoint, node Node) error) error
	// WaitTimings returns the poll interval, and the minimum time without a block after which a wait
	// fails. A slow chain gets more time; see HaltDetector.
	WaitTimings() (pollInterval, haltAfter time.Duration)
}

// waiter holds the state of a loop that polls a chain.
type waiter struct {
	HaltDetector
	nodes          Nodes
	lastNode       Endpoint  // the node that was queried last
	phaseCheckedAt time.Time // when queryWhetherIdle last queried a node
	waitWhileIdle  bool      // if true, the wait continues while the chain waits for a transaction
}

// queryAndObserve runs query through Nodes.TryNodes, and passes the node's height to the halt detector. It reads the
// clock after query returns, so that a slow query does not count as time without a block.
func (w *waiter) queryAndObserve(ctx context.Context, query func(endpoint Endpoint, node Node) error) error {
	var height int64
	err := w.nodes.TryNodes(ctx, func(endpoint Endpoint, node Node) error {
		w.lastNode, height = endpoint, node.Height
		return query(endpoint, node)
	})
	if err == nil {
		w.Observe(height, time.Now())
	}
	return err
}

// queryWhetherIdle asks a node whether the chain is waiting for a transaction. It asks only after idleCheckInterval without a
// block, and at most once in that interval; otherwise it returns false. In contrast, the embedded HaltDetector.IsIdle
// sends no query, and only repeats what the last call of IsHalted found.
func (w *waiter) queryWhetherIdle(ctx context.Context) bool {
	phaseReporter, reportsPhase := w.nodes.(PhaseReporter)
	if !reportsPhase || min(w.TimeSinceProgress(time.Now()), time.Since(w.phaseCheckedAt)) < idleCheckInterval {
		return false
	}
	w.phaseCheckedAt = time.Now()
	phase, err := phaseReporter.Phase(ctx, w.lastNode)
	return err == nil && phase == PhaseIdle
}

// pollChain calls poll until it returns done. The wait fails if ctx ends, if the chain halts, or if poll returns an
// error that is not retryable.
func pollChain(ctx context.Context, nodes Nodes, poll func(wait *waiter) (done bool, err error)) error {
	interval, haltAfter := nodes.WaitTimings()
	wait := &waiter{HaltDetector: NewHaltDetector(time.Now()), nodes: nodes}
	for {
		done, err := poll(wait)
		switch {
		case done:
			return err
		case ctx.Err() != nil:
			return fmt.Errorf("after block %d of chain %s: %w", wait.Height(), nodes.ChainID(), context.Cause(ctx))
		case err != nil && !IsRetryable(err):
			return err
		case wait.IsHalted(ctx, nodes, wait.lastNode, haltAfter) && !(wait.waitWhileIdle && wait.IsIdle()):
			return wait.haltError(err)
		}
		select {
		case <-ctx.Done(): // the next poll fails
		case <-time.After(interval):
		}
	}
}

// haltError returns the error for a wait that saw no new block. pollErr is the error of the last poll, or nil if a node
// responded.
func (w *waiter) haltError(pollErr error) error {
	id, waited := w.nodes.ChainID(), w.TimeSinceProgress(time.Now()).Round(time.Second)
	if pollErr != nil {
		return fault.New(fault.TimedOut, "no node of chain %s responded for %s", id, waited).Wrap(pollErr)
	}
	return fault.New(fault.TimedOut, "chain %s produced no block after height %d for %s", id, w.Height(), waited).
		WithAdvice("find the cause with: %s", remedy.Doctor())
}

// AwaitBlock waits until the chain has produced the given number of blocks, or until isDone returns true. isDone may be
// nil.
//
// Unless blocks is NoBlockLimit, AwaitBlock also returns when the chain is idle. An idle chain has no pending
// transaction, so the blocks might never come.
func AwaitBlock(ctx context.Context, nodes Nodes, blocks int64, isDone func(ctx context.Context, endpoint Endpoint) (bool, error)) error {
	return pollChain(ctx, nodes, func(wait *waiter) (bool, error) {
		finished := false
		wait.waitWhileIdle = blocks == NoBlockLimit
		err := wait.queryAndObserve(ctx, func(endpoint Endpoint, _ Node) (err error) {
			if isDone != nil {
				finished, err = isDone(ctx, endpoint)
			}
			return err
		})
		if err != nil {
			return false, err
		}
		if finished || wait.BlocksSinceStart() >= blocks {
			return true, nil
		}
		return !wait.waitWhileIdle && wait.queryWhetherIdle(ctx), nil
	})
}
