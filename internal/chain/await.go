package chain

import (
	"context"
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

const (
	// NoLimit makes AwaitBlock wait for any number of blocks.
	NoLimit = 1 << 40
	// idleAfter is how long a wait goes without a block before it checks whether the chain is idle. A chain
	// with create_empty_blocks = false is idle until it receives a transaction.
	idleAfter = 5 * time.Second
)

// Nodes gives access to the nodes of one chain.
type Nodes interface {
	Observer
	ChainID() string
	Endpoints() []Endpoint
	// Ask calls f with each node's endpoint and status, until a call succeeds or fails with an error
	// that is not Retryable. f must be safe to repeat.
	Ask(ctx context.Context, f func(e Endpoint, n Node) error) error
	// WaitTimings returns the poll interval, and the minimum time without a block after which a wait
	// fails. A slow chain gets more time; see HaltDetector.
	WaitTimings() (poll, haltAfter time.Duration)
}

// waiter holds the state of a loop that polls a chain.
type waiter struct {
	HaltDetector
	nodes          Nodes
	lastNode       Endpoint  // the node that was queried last
	phaseCheckedAt time.Time // when isIdle last queried a node
	waitWhileIdle  bool      // an idle chain does not end the wait
}

// ask calls Nodes.Ask, and passes the node's height to the halt detector. It takes the time after f
// returns, so that a slow f does not count as time without a block.
func (w *waiter) ask(ctx context.Context, f func(e Endpoint, n Node) error) error {
	var height int64
	err := w.nodes.Ask(ctx, func(e Endpoint, n Node) error {
		w.lastNode, height = e, n.Height
		return f(e, n)
	})
	if err == nil {
		w.Observe(height, time.Now())
	}
	return err
}

// isIdle reports whether the chain has had time for a block, but waits for a transaction instead.
// It queries a node at most once in idleAfter, and returns false in between.
func (w *waiter) isIdle(ctx context.Context) bool {
	phased, reportsPhase := w.nodes.(Phased)
	if !reportsPhase || min(w.Waited(time.Now()), time.Since(w.phaseCheckedAt)) < idleAfter {
		return false
	}
	w.phaseCheckedAt = time.Now()
	phase, err := phased.Phase(ctx, w.lastNode)
	return err == nil && phase == Idle
}

// await calls poll until it returns done. The wait fails if ctx ends, if the chain halts, or if poll
// returns an error that is not Retryable.
func await(ctx context.Context, nodes Nodes, poll func(w *waiter) (done bool, err error)) error {
	interval, haltAfter := nodes.WaitTimings()
	w := &waiter{HaltDetector: NewHaltDetector(time.Now()), nodes: nodes}
	for {
		done, err := poll(w)
		switch {
		case done:
			return err
		case ctx.Err() != nil:
			return fmt.Errorf("after block %d of chain %s: %w", w.Height(), nodes.ChainID(), context.Cause(ctx))
		case err != nil && !Retryable(err):
			return err
		case w.Halted(ctx, nodes, w.lastNode, haltAfter) && !(w.waitWhileIdle && w.Idle()):
			return w.haltError(err)
		}
		select {
		case <-ctx.Done(): // the next poll fails
		case <-time.After(interval):
		}
	}
}

// haltError returns the error for a wait that saw no new block. pollErr is set if no node responded either.
func (w *waiter) haltError(pollErr error) error {
	id, waited := w.nodes.ChainID(), w.Waited(time.Now()).Round(time.Second)
	if pollErr != nil {
		return fault.New(fault.TimedOut, "no node of chain %s responded for %s", id, waited).Wrap(pollErr)
	}
	return fault.New(fault.TimedOut, "chain %s produced no block after height %d for %s", id, w.Height(), waited).
		Hint("find the cause with: %s", remedy.Doctor())
}

// AwaitBlock waits until the chain has produced a number of blocks, or until done, which may be nil, returns true.
// Unless blocks is NoLimit, it also returns when the chain is idle, because no transaction is pending then.
func AwaitBlock(ctx context.Context, nodes Nodes, blocks int64, done func(ctx context.Context, e Endpoint) (bool, error)) error {
	return await(ctx, nodes, func(w *waiter) (bool, error) {
		finished := false
		w.waitWhileIdle = blocks == NoLimit
		err := w.ask(ctx, func(e Endpoint, _ Node) (err error) {
			if done != nil {
				finished, err = done(ctx, e)
			}
			return err
		})
		if err != nil {
			return false, err
		}
		if finished || w.Blocks() >= blocks {
			return true, nil
		}
		return !w.waitWhileIdle && w.isIdle(ctx), nil
	})
}
