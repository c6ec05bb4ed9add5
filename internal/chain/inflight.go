package chain

import "context"

// InFlightTx describes a signed transaction, so that another process can learn its outcome.
type InFlightTx struct {
	Hash string // uppercase hex
	// Account and Sequence identify the signer's account and its sequence number. Account is empty if
	// the adapter does not know the sequence.
	Account  string
	Sequence uint64
	// From is the height at which a search for the transaction can start: no block up to this height includes it.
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
	TxIncluded     TxState = "included"            // a block includes it, with any result code
	TxSequenceUsed TxState = "sequence used"       // the account has used its sequence number, for this transaction or for another
	TxExpired      TxState = "expired"             // its timeout height has passed, and no block includes it
	TxPastTimeout  TxState = "included or expired" // its timeout height has passed, but the search for it has failed
)

// TxOutcome is the state of a transaction at a height.
type TxOutcome struct {
	State  TxState
	Height int64
}

// OutcomeByHash implements Adapter.Outcome for a chain on which only the hash identifies a transaction. find searches
// a node's blocks up to height, and returns nil if none of them includes the transaction.
func OutcomeByHash(
	ctx context.Context, nodes Nodes, tx InFlightTx, find func(endpoint Endpoint, height int64) (*TxResult, error),
) (outcome TxOutcome, err error) {
	err = nodes.TryNodes(ctx, func(endpoint Endpoint, node Node) error {
		result, err := find(endpoint, node.Height)
		expired := tx.Expires && node.Height >= tx.Until+indexLagBlocks
		outcome = TxOutcome{State: TxPending, Height: node.Height}
		switch {
		case err != nil && expired:
			outcome.State, err = TxPastTimeout, nil
		case err != nil:
		case result != nil:
			outcome.State = TxIncluded
		case expired:
			outcome.State = TxExpired
		}
		return err
	})
	return outcome, err
}
