package cosmos

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// Outcome implements chain.Adapter. It decides from the account's sequence at one committed height, so it
// works without a transaction index.
func (a *Adapter) Outcome(ctx context.Context, tx chain.InFlightTx) (outcome chain.TxOutcome, err error) {
	err = a.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) error {
		acc, err := a.queryAccount(ctx, endpoint, tx.Account)
		outcome = chain.TxOutcome{State: chain.TxPending, Height: acc.height}
		switch {
		case err != nil:
		case acc.sequence > tx.Sequence:
			outcome.State = chain.TxSequenceUsed
			if _, err := a.Tx(ctx, endpoint, tx.Hash); err == nil {
				outcome.State = chain.TxIncluded
			}
		case tx.Expires && acc.height >= tx.Until: // no block above the timeout height can include the transaction
			outcome.State = chain.TxExpired
		}
		return err
	})
	return outcome, err
}
