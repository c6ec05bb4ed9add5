package network

import (
	"cmp"
	"strconv"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// ForgetTxAnnotation on a ValidatorNetwork holds the hash of a transaction in flight (sent, but not yet seen
// in a block). Runs stop waiting for that transaction.
const ForgetTxAnnotation = "rollcall.dev/forget-transaction"

// InFlight returns a copy of a validator's transaction in flight; nil if there is none.
func InFlight(n *v1alpha1.ValidatorNetwork, ordinal int) *v1alpha1.InFlightTx {
	if e := Entry(n, ordinal); e != nil {
		return e.InFlight.DeepCopy()
	}
	return nil
}

// SetInFlight records a validator's transaction. It binds a new validator to the member cluster in which its
// node was checked, so that no edit of the spec can separate the stake from that node.
func SetInFlight(n *v1alpha1.ValidatorNetwork, ordinal int, cluster string, tx *v1alpha1.InFlightTx) {
	e := Ensure(n, ordinal)
	e.InFlight, e.Cluster = tx.DeepCopy(), cmp.Or(e.Cluster, cluster)
}

// WithTxInFlight returns the validators that have a transaction in flight.
func WithTxInFlight(n *v1alpha1.ValidatorNetwork) (ordinals roster.Ordinals) {
	for _, e := range n.Status.Roster {
		if e.InFlight != nil {
			ordinals = append(ordinals, int(e.Ordinal))
		}
	}
	return ordinals
}

// StoredTx converts a chain adapter's transaction to its form in status.roster.
func StoredTx(kind v1alpha1.TxKind, tx chain.InFlight) *v1alpha1.InFlightTx {
	stored := &v1alpha1.InFlightTx{Kind: kind, Hash: tx.Hash, Account: tx.Account, Height: tx.From, Until: tx.Until, Expires: tx.Expires}
	if tx.Account != "" {
		stored.Sequence = strconv.FormatUint(tx.Sequence, 10)
	}
	return stored
}

// SentTx is the inverse of StoredTx.
func SentTx(stored *v1alpha1.InFlightTx) (tx chain.InFlight, err error) {
	tx = chain.InFlight{Hash: stored.Hash, Account: stored.Account, From: stored.Height, Until: stored.Until, Expires: stored.Expires}
	if tx.Account != "" {
		if tx.Sequence, err = strconv.ParseUint(stored.Sequence, 10, 64); err != nil {
			err = fault.New(fault.Config, "read the sequence of transaction %s in status.roster", tx.Hash).Wrap(err)
		}
	}
	return tx, err
}

// SettleTx removes a validator's transaction in flight if the hash matches, and reports whether it did. A key
// rotation that was stalled on that transaction can then continue.
func SettleTx(n *v1alpha1.ValidatorNetwork, ordinal int, hash string) bool {
	e := Entry(n, ordinal)
	if e == nil || e.InFlight == nil || e.InFlight.Hash != hash {
		return false
	}
	if t := e.Transition; t != nil && t.Kind == v1alpha1.TransitionRotate && e.InFlight.Kind == v1alpha1.TxRotate {
		t.Stalled = ""
	}
	e.InFlight = nil
	return true
}

// TxAdvice lists the ways to end the wait for a validator's transaction that has no timeout height.
func TxAdvice(n *v1alpha1.ValidatorNetwork, ordinal int) remedy.Advice {
	tx, name := InFlight(n, ordinal), roster.OrderOf(n).Name(ordinal)
	var advice remedy.Advice
	switch {
	case Prepared(n, ordinal).Pending():
		advice = remedy.New("send it again with %s", remedy.SubmitTx("FILE"))
	case tx.Kind == v1alpha1.TxUnjail || tx.Kind == v1alpha1.TxRotate:
		advice = remedy.New("send it again with %s", remedy.On(string(tx.Kind), name))
	default:
		advice = remedy.New("send it again with %s", remedy.Scale(Target(n, Facts{})))
	}
	if tx.Account != "" {
		advice = remedy.New("%s, or invalidate it with any other transaction of account %s", advice, tx.Account)
	}
	return remedy.Join("; ", advice, ForgetAdvice(n, tx))
}

// ForgetAdvice returns the command that ends the wait for a transaction, at the risk that it takes effect
// unnoticed.
func ForgetAdvice(n *v1alpha1.ValidatorNetwork, tx *v1alpha1.InFlightTx) remedy.Advice {
	return remedy.New("if no node has it any more, run: %s", remedy.Kubectl("annotate --overwrite vnet %s %s=%s", n.Name, ForgetTxAnnotation, tx.Hash).In(n.Namespace))
}
