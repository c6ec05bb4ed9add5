package chain

import (
	"context"
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

const (
	// NoLimit is a number of blocks for AwaitBlock that is never reached.
	NoLimit = 1 << 40
	// idleAfter is how long a chain that makes blocks on demand is given for one.
	idleAfter = 5 * time.Second
)

// Nodes are the nodes of one chain, as an adapter reaches them.
type Nodes interface {
	Observer
	ChainID() string
	Endpoints() []Endpoint
	// Ask runs f with the nodes in turn until one answers, and tells it what the node says
	// of itself. f must be harmless to repeat.
	Ask(ctx context.Context, f func(e Endpoint, n Node) error) error
	// WaitTimings is the pause between two looks at the chain, and how long it may stand
	// still, at least, before a wait ends; a slow one has more time, see HaltDetector.
	WaitTimings() (poll, haltAfter time.Duration)
}

// watch is a wait for something on a chain.
type watch struct {
	HaltDetector
	nodes  Nodes
	node   Endpoint  // that was asked last
	looked time.Time // when it was asked whether the chain waits for a transaction
	idles  bool      // a chain that waits for a transaction is waited for
}

// ask is Ask of the nodes. An answer is a sign of life, from its end on: the time that f
// takes is no standstill.
func (w *watch) ask(ctx context.Context, f func(e Endpoint, n Node) error) error {
	var height int64
	err := w.nodes.Ask(ctx, func(e Endpoint, n Node) error {
		w.node, height = e, n.Height
		return f(e, n)
	})
	if err == nil {
		w.Observe(height, time.Now())
	}
	return err
}

// waits reports, from time to time, whether the chain had time to make a block and waits
// for a transaction instead.
func (w *watch) waits(ctx context.Context) bool {
	phased, tells := w.nodes.(Phased)
	if !tells || min(w.Waited(time.Now()), time.Since(w.looked)) < idleAfter {
		return false
	}
	w.looked = time.Now()
	p, err := phased.Phase(ctx, w.node)
	return err == nil && p == Idle
}

// await looks at the chain until look says that it's over. Only ctx, a standstill of the
// chain and errors that no other node helps with end it before.
func await(ctx context.Context, nodes Nodes, look func(w *watch) (over bool, err error)) error {
	pause, least := nodes.WaitTimings()
	w := &watch{HaltDetector: NewHaltDetector(time.Now()), nodes: nodes}
	for {
		over, err := look(w)
		switch {
		case over:
			return err
		case ctx.Err() != nil:
			return fmt.Errorf("after block %d of chain %s: %w", w.Height(), nodes.ChainID(), context.Cause(ctx))
		case err != nil && !Retryable(err):
			return err
		case w.Halted(ctx, nodes, w.node, least) && !(w.idles && w.Idle()):
			return w.halted(err)
		}
		select {
		case <-ctx.Done(): // the next look fails
		case <-time.After(pause):
		}
	}
}

// halted is the error of a wait that saw no block for long, or, with last, no answer either.
func (w *watch) halted(last error) error {
	id, still := w.nodes.ChainID(), w.Waited(time.Now()).Round(time.Second)
	if last != nil {
		return fault.New(fault.TimedOut, "no node of chain %s responded for %s", id, still).Wrap(last)
	}
	return fault.New(fault.TimedOut, "chain %s produced no block after height %d for %s", id, w.Height(), still).
		Hint("find the cause with: %s", remedy.Doctor())
}

// AwaitBlock waits until the chain is blocks further, or done, if there is one, says so. If
// the chain only waits for a transaction the wait ends, unless it has NoLimit: nothing is
// under way then.
func AwaitBlock(ctx context.Context, nodes Nodes, blocks int64, done func(ctx context.Context, e Endpoint) (bool, error)) error {
	return await(ctx, nodes, func(w *watch) (bool, error) {
		finished := false
		w.idles = blocks == NoLimit
		err := w.ask(ctx, func(e Endpoint, _ Node) (err error) {
			if done != nil {
				finished, err = done(ctx, e)
			}
			return err
		})
		return err == nil && (finished || w.Blocks() >= blocks || !w.idles && w.waits(ctx)), err
	})
}
