package chainmodel

import (
	"fmt"
	"slices"
	"time"
)

// Mempool is the model of the nodes' mempools. With the zero value, each transaction is in the
// next block.
type Mempool struct {
	// Delay is the number of blocks that leave out a transaction after its broadcast.
	Delay int64
	// Drops is the number of coming broadcasts that a node accepts and then loses.
	Drops int

	waiting []waitingTx
}

type waitingTx struct {
	Tx
	due int64 // the first block that may include it
}

// Broadcast adds a transaction to the mempool, unless the chain has it already.
func (c *Chain) Broadcast(tx Tx) {
	m := &c.Mempool
	_, included := c.results[tx.Hash]
	switch i := slices.IndexFunc(m.waiting, func(w waitingTx) bool { return w.Hash == tx.Hash }); {
	case included:
	case i >= 0:
		m.waiting[i].Timeout = tx.Timeout // the model's hash does not cover it
	case m.Drops > 0:
		m.Drops--
	default:
		m.waiting = append(m.waiting, waitingTx{tx, c.Height() + 1 + m.Delay})
	}
}

// BroadcastNext broadcasts a transaction with the next sequence of its account, as the chain's CLI does.
func (c *Chain) BroadcastNext(tx Tx) {
	tx.Sequence = c.head().sequence(tx.Operator)
	tx.Hash = fmt.Sprintf("%s-%d", tx.Operator, tx.Sequence)
	c.Broadcast(tx)
}

// IsNew reports whether a transaction is neither in a block nor in the mempool.
func (c *Chain) IsNew(tx Tx) bool {
	_, included := c.results[tx.Hash]
	return !included && !slices.ContainsFunc(c.Mempool.waiting, func(w waitingTx) bool { return w.Hash == tx.Hash })
}

// InFlight reports whether a transaction waits in the mempool.
func (c *Chain) InFlight() bool { return len(c.Mempool.waiting) > 0 }

// sequence returns the number of transactions that an operator has executed.
func (s *state) sequence(operator string) int64 {
	if v := s.validator(operator); v != nil {
		return v.sequence
	}
	return 0
}

// admits is the model of the ante handler, which keeps a transaction out of the block at a height.
func (s *state) admits(tx Tx, height int64) bool {
	return tx.Sequence == s.sequence(tx.Operator) && (tx.Timeout == 0 || height <= tx.Timeout)
}

// includeTxs executes the transactions that are due, and evicts those that have become invalid.
func (c *Chain) includeTxs(b *block) {
	c.Mempool.waiting = slices.DeleteFunc(c.Mempool.waiting, func(w waitingTx) bool {
		if !b.admits(w.Tx, b.Height) {
			return true
		}
		if w.due > b.Height {
			return false
		}
		r := result{Height: b.Height}
		if w.Message == Vote && c.FailingVotes > 0 {
			c.FailingVotes--
			b.validator(w.Operator).sequence++
			r.Failure = "out of gas"
		} else if err := b.apply(w.Tx, b.Height, b.Time); err != nil {
			r.Failure = err.Error()
		}
		c.results[w.Hash] = r
		return true
	})
}

// Prospect returns the records after the mempool is executed.
func (c *Chain) Prospect(now time.Time) []Validator {
	s := c.head().clone()
	for _, w := range c.Mempool.waiting {
		if height := max(w.due, c.Height()+1); s.admits(w.Tx, height) {
			_ = s.apply(w.Tx, height, now) // a transaction that fails changes nothing
		}
	}
	c.seat(&s)
	return s.validators
}
