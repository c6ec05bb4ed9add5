package drift

import (
	"fmt"

	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// TransactionPending is the kind of drift in which a transaction was sent, and may still be included in a block.
const TransactionPending = diag.Reason(network.ReasonTransactionPending)

// reportTransactions reports the transactions in flight. They do not block a repair, because the operation itself waits
// for them.
func (f *finder) reportTransactions() {
	for _, ordinal := range network.ValidatorsWithTxInFlight(f.vnet) {
		tx := network.InFlightTxOf(f.vnet, ordinal)
		observation := fmt.Sprintf("has %s transaction %s in flight", tx.Kind, tx.Hash)
		action := remedy.New("none: runs wait for it up to block %d", tx.Until)
		if !tx.Expires && f.observed.Height >= tx.Until {
			action = remedy.New("not repaired: %s", network.PendingTxAdvice(f.vnet, ordinal))
		}
		f.add(TransactionPending, f.layout.Name(ordinal), observation, action)
	}
}
