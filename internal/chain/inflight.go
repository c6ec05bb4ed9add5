package chain

import "context"

// InFlight describes a signed transaction, so that another process can learn its outcome.
type InFlight struct {
	Hash string // uppercase hex
	// Account and Sequence are those that the signature covers. Account is empty if the adapter
	// knows no sequence.
	Account  string
	Sequence uint64
	// From is a height up to which no block holds the transaction.
	From int64
	// Until is the last block for which it is meant. With Expires, it is the timeout height.
	Until   int64
	Expires bool
}

// TxState is what has become of a transaction.
type TxState string

// The states of a transaction. All but TxPending are final.
const (
	TxPending      TxState = "pending"
	TxIncluded     TxState = "included" // with any result
	TxSequenceUsed TxState = "sequence used"
	TxExpired      TxState = "expired"
	TxPastTimeout  TxState = "included or expired"
)

// Outcome is the state of a transaction at a height.
type Outcome struct {
	State  TxState
	Height int64
}

// OutcomeByHash is Adapter.Outcome for a chain on which only the hash identifies a transaction.
// find is that of its Delivery.
func OutcomeByHash(ctx context.Context, nodes Nodes, tx InFlight, find func(e Endpoint, height int64) (*TxResult, error)) (o Outcome, err error) {
	err = nodes.Ask(ctx, func(e Endpoint, n Node) error {
		fate, err := find(e, n.Height)
		over := tx.Expires && n.Height >= tx.Until+settle
		switch o = (Outcome{TxPending, n.Height}); {
		case err != nil && over:
			o.State, err = TxPastTimeout, nil
		case err != nil:
		case fate != nil:
			o.State = TxIncluded
		case over:
			o.State = TxExpired
		}
		return err
	})
	return o, err
}
