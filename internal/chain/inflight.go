package chain

import "context"

// InFlight describes a signed transaction, so that another process can learn its outcome.
type InFlight struct {
	Hash string // uppercase hex
	// Account and Sequence identify the signer's account and its sequence number. Account is empty if
	// the adapter does not know the sequence.
	Account  string
	Sequence uint64
	// From is a height up to which no block includes the transaction.
	From int64
	// Until is the last height at which the sender waits for the transaction. If Expires is true, it is
	// also the transaction's timeout height, so no later block can include the transaction.
	Until   int64
	Expires bool
}

// TxState is the state of a transaction that was signed.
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

// OutcomeByHash implements Adapter.Outcome for a chain on which only the hash identifies a transaction.
// find has the contract of Delivery.Find.
func OutcomeByHash(
	ctx context.Context, nodes Nodes, tx InFlight, find func(e Endpoint, height int64) (*TxResult, error),
) (o Outcome, err error) {
	err = nodes.Ask(ctx, func(e Endpoint, n Node) error {
		result, err := find(e, n.Height)
		expired := tx.Expires && n.Height >= tx.Until+indexLagBlocks
		o = Outcome{State: TxPending, Height: n.Height}
		switch {
		case err != nil && expired:
			o.State, err = TxPastTimeout, nil
		case err != nil:
		case result != nil:
			o.State = TxIncluded
		case expired:
			o.State = TxExpired
		}
		return err
	})
	return o, err
}
