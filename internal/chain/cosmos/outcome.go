package cosmos

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// Outcome implements chain.Adapter. One committed state of the account decides, so the answer
// does not depend on a transaction index.
func (a *Adapter) Outcome(ctx context.Context, tx chain.InFlight) (o chain.Outcome, err error) {
	err = a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		acc, err := a.info(ctx, e, tx.Account)
		switch o = (chain.Outcome{State: chain.TxPending, Height: acc.height}); {
		case err != nil:
		case acc.sequence > tx.Sequence:
			o.State = chain.TxSequenceUsed
			if _, err := a.Tx(ctx, e, tx.Hash); err == nil {
				o.State = chain.TxIncluded
			}
		case tx.Expires && acc.height >= tx.Until: // the ante handler rejects it above its timeout height
			o.State = chain.TxExpired
		}
		return err
	})
	return o, err
}
