package chainmodel

import "errors"

// TxAnswer is the part of an Answer that concerns transactions.
type TxAnswer struct {
	Result result
	// Sequence is the number of transactions that the operator has executed.
	Sequence int64
	// Done, Early and Refusal are the outcomes of a simulated transaction that has no effect.
	Done, Early bool
	Refusal     string
	// Loser is the key of the validator that would lack a place in the active set.
	Loser string
}

// answerTx answers a query about a transaction.
func (c *Chain) answerTx(n *Node, q Query, a *Answer) {
	app := &c.blocks[n.Disk.Executed]
	switch q.Method {
	case methodCheck:
		if c.Stakeless {
			a.Record.Stakeless = true
			return
		}
		err := app.check(q.Tx, app.Time)
		a.Done, a.Early, a.Sequence = errors.Is(err, errDone), errors.Is(err, errTooEarly), app.sequence(q.Tx.Operator)
		if err != nil {
			a.Refusal = err.Error()
		} else if loser := c.loser(q.Tx); loser != nil {
			a.Loser = loser.Key
		}
	case methodResult:
		if r := c.results[q.Tx.Hash]; r.Height <= n.Disk.Executed {
			a.Result = r
		}
	case MethodBroadcast:
		// This stands for the adapter's reservation of places for concurrent stakes.
		if loser := c.loser(q.Tx); loser != nil && loser.Key != q.Tx.Displaces {
			a.Loser = loser.Key
		} else if !n.Isolated {
			c.Broadcast(q.Tx)
		}
	}
}
