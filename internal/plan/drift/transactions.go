package drift

import (
	"fmt"

	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// TransactionPending is the kind for a transaction that may still be included in a block.
const TransactionPending = Kind(network.ReasonTransactionPending)

// transactions reports the transactions in flight. They do not block a repair, because the operation itself waits
// for them.
func (f *finder) transactions() {
	for _, o := range network.WithTxInFlight(f.n) {
		tx := network.InFlight(f.n, o)
		found, answer := fmt.Sprintf("has %s transaction %s in flight",
			tx.Kind, tx.Hash), remedy.New("none: runs wait for it up to block %d", tx.Until)
		if !tx.Expires && f.c.Height >= tx.Until {
			answer = remedy.New("not repaired: %s", network.TxAdvice(f.n, o))
		}
		f.add(TransactionPending, f.order.Name(o), found, answer)
	}
}
