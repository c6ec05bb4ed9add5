package chain

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

const (
	// againAfter is after how many blocks a transaction that is in none of them is offered
	// once more: the node that had it may be gone.
	againAfter = 3
	// settle is how many blocks longer than it may get into one a transaction is looked
	// for: a node's index follows its blocks.
	settle = 2
)

// Delivery is a signed transaction, and how its chain takes and finds it.
type Delivery struct {
	InFlight
	// Broadcast gives the transaction, always the same bytes, to a node. Without an error the
	// node has it; maybe says that it could have it all the same. After a fault.Transient
	// it is offered again; any other error is the chain's no.
	Broadcast func(e Endpoint) (maybe bool, err error)
	// Find looks for it in a node's blocks up to height. Nil means that it isn't there, but
	// may still come.
	Find func(e Endpoint, height int64) (*TxResult, error)
}

// TxResult is what has become of a transaction for good.
type TxResult struct {
	Height int64 // of the block that holds it
	Err    error // why it had no effect, or never gets into a block
}

// Deliver brings a transaction into a block. It is offered to one node after the other, and
// again after some blocks that don't hold it, until its fate is known. Twice the same bytes
// are harmless, since a chain takes them once, and the lock is asked before each time. An
// error tells whether the transaction may still get into a block.
func Deliver(ctx context.Context, nodes Nodes, d Delivery, o Origin) (Receipt, error) {
	if o.Record != nil {
		if err := o.Record(ctx, d.InFlight); err != nil {
			return Receipt{}, fmt.Errorf("record transaction %s, which was not sent: %w", d.Hash, err)
		}
	}
	if o.Sending != nil {
		o.Sending(d.Hash)
	}
	p := parcel{Delivery: d, origin: o}
	err := await(ctx, nodes, func(w *watch) (bool, error) {
		err := p.look(ctx, w, o.Recheck)
		return p.fate != nil, err
	})
	if o.Settled != nil && (p.found || !p.held) {
		o.Settled(p.found)
	}
	switch {
	case p.fate == nil:
		return Receipt{}, p.pending(err)
	case p.fate.Err != nil:
		return Receipt{}, p.fate.Err
	}
	return Receipt{Sent: true, Hash: d.Hash, Height: p.fate.Height}, nil
}

// parcel is a transaction on its way.
type parcel struct {
	Delivery
	origin  Origin
	fate    *TxResult
	offered bool
	found   bool  // Find has returned the fate
	held    bool  // a node has it, or may have it
	again   int64 // it is offered again to a node with this height
	last    error // why a node didn't take it, or couldn't tell
}

// look finds the transaction, or offers it if it is time to. recheck, unless it is nil, must allow a repetition.
func (p *parcel) look(ctx context.Context, w *watch, recheck func(context.Context) error) error {
	if w.waits(ctx) { // for a transaction, so that it hasn't this one: whoever had it is gone
		p.held, p.again = false, 0
	}
	var height int64
	var repeat bool
	err := w.ask(ctx, func(e Endpoint, n Node) (err error) {
		height = n.Height
		if p.offered {
			p.fate, err = p.Find(e, height)
			p.found = p.fate != nil
		}
		if err != nil || p.fate != nil || height < p.again || height >= p.Until {
			return err
		}
		if repeat = p.again > 0 && recheck != nil; repeat {
			return nil
		}
		return p.offer(ctx, e, height)
	})
	switch {
	case repeat:
		refusal := recheck(ctx)
		if refusal == nil {
			return p.look(ctx, w, nil)
		}
		p.last, p.again = fmt.Errorf("it was not sent again: %w", refusal), height+1
	case err != nil && !Retryable(err):
		return err
	case err != nil: // it isn't offered to the same nodes again before the next block
		p.last, p.again = err, max(p.again, height+1)
	}
	if p.fate == nil && height >= p.Until+settle {
		p.fate = &TxResult{Err: p.tooLate()}
	}
	return err
}

// offer gives the transaction to a node, if the lock is still ours.
func (p *parcel) offer(ctx context.Context, e Endpoint, height int64) error {
	if p.origin.Check != nil {
		if err := p.origin.Check(ctx); err != nil {
			p.fate = &TxResult{Err: p.pending(err)}
			return nil
		}
	}
	p.offered = true
	maybe, err := p.Broadcast(e)
	p.held = p.held || maybe || err == nil
	switch {
	case err == nil:
		p.last, p.again = nil, height+againAfter
	case p.held && !Retryable(err): // a node refuses what another one may have
		p.last, p.again = err, height+1
		return nil
	}
	return err
}

// tooLate is the error of a transaction that is in none of the blocks it was meant for.
func (p *parcel) tooLate() error {
	err := fmt.Errorf("the transaction is in no block up to height %d", p.Until)
	if p.Expires {
		p.held = false
		err = fmt.Errorf("%w, and has expired", err)
	}
	if p.last != nil {
		err = fmt.Errorf("%w: %w", err, p.last)
	}
	return p.pending(fault.New(fault.TimedOut, "%w", err).Hint("rerun the operation"))
}

// pending says of an error whether the transaction may still get into a block.
func (p *parcel) pending(err error) error {
	switch {
	case !p.held:
		return fmt.Errorf("send transaction %s: %w", p.Hash, err)
	case p.Expires:
		return fmt.Errorf("wait for transaction %s, which may still be included up to block %d: %w", p.Hash, p.Until, err)
	}
	return fmt.Errorf("wait for transaction %s, which may still be included in a block: %w", p.Hash, err)
}

// Unsent reports whether a request certainly didn't reach a node.
func Unsent(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial"
}
