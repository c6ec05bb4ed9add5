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

// This file maintains each validator's transaction in flight: a transaction that was sent, but has not been seen in a
// block yet. It is stored in the validator's entry of status.roster, so that a later run waits for its result and does
// not send it twice.

// ForgetTxAnnotation is set by a user on a ValidatorNetwork, to make operations stop waiting for a transaction in
// flight. Its value is the transaction's hash.
const ForgetTxAnnotation = "rollcall.dev/forget-transaction"

// InFlightTxOf returns a copy of a validator's transaction in flight; nil if there is none.
func InFlightTxOf(n *v1alpha1.ValidatorNetwork, ordinal int) *v1alpha1.InFlightTx {
	if entry := RosterEntryOf(n, ordinal); entry != nil {
		return entry.InFlight.DeepCopy()
	}
	return nil
}

// SetInFlightTx records a validator's transaction.
//
// It also records cluster, unless the validator already has a cluster. That is the Kubernetes cluster in which the
// validator's chain node was checked before the transaction. Suppose that a user later assigns the validator to
// another cluster in the spec. The recorded cluster takes precedence, so Rollcall keeps managing the node that was
// staked.
func SetInFlightTx(n *v1alpha1.ValidatorNetwork, ordinal int, cluster string, tx *v1alpha1.InFlightTx) {
	entry := EnsureRosterEntry(n, ordinal)
	entry.InFlight, entry.Cluster = tx.DeepCopy(), cmp.Or(entry.Cluster, cluster)
}

// ValidatorsWithTxInFlight returns the validators that have a transaction in flight.
func ValidatorsWithTxInFlight(n *v1alpha1.ValidatorNetwork) (ordinals roster.Ordinals) {
	for _, entry := range n.Status.Roster {
		if entry.InFlight != nil {
			ordinals = append(ordinals, int(entry.Ordinal))
		}
	}
	return ordinals
}

// ToStoredTx converts a chain adapter's transaction to its form in status.roster.
func ToStoredTx(kind v1alpha1.TxKind, tx chain.InFlightTx) *v1alpha1.InFlightTx {
	stored := &v1alpha1.InFlightTx{Kind: kind, Hash: tx.Hash, Account: tx.Account, Height: tx.From, Until: tx.Until, Expires: tx.Expires}
	if tx.Account != "" {
		stored.Sequence = strconv.FormatUint(tx.Sequence, 10)
	}
	return stored
}

// FromStoredTx converts a transaction in status.roster back to the chain adapter's form.
func FromStoredTx(stored *v1alpha1.InFlightTx) (tx chain.InFlightTx, err error) {
	tx = chain.InFlightTx{Hash: stored.Hash, Account: stored.Account, From: stored.Height, Until: stored.Until, Expires: stored.Expires}
	if tx.Account != "" {
		if tx.Sequence, err = strconv.ParseUint(stored.Sequence, 10, 64); err != nil {
			err = fault.New(fault.Config, "read the sequence of transaction %s in status.roster", tx.Hash).Wrap(err)
		}
	}
	return tx, err
}

// ClearInFlightTx removes a validator's transaction in flight if the hash matches, and reports whether it did. If a key
// rotation was marked as stalled while it waited for that transaction, the mark is cleared, so that the rotation can
// continue.
func ClearInFlightTx(n *v1alpha1.ValidatorNetwork, ordinal int, hash string) bool {
	entry := RosterEntryOf(n, ordinal)
	if entry == nil || entry.InFlight == nil || entry.InFlight.Hash != hash {
		return false
	}
	if transition := entry.Transition; transition != nil && transition.Kind == v1alpha1.TransitionRotate && entry.InFlight.Kind == v1alpha1.TxRotate {
		transition.Stalled = ""
	}
	entry.InFlight = nil
	return true
}

// PendingTxAdvice lists the ways to end the wait for a validator's transaction that has no timeout height.
func PendingTxAdvice(n *v1alpha1.ValidatorNetwork, ordinal int) remedy.Advice {
	tx, name := InFlightTxOf(n, ordinal), roster.LayoutOf(n).Name(ordinal)
	var advice remedy.Advice
	switch {
	case PreparedTxOf(n, ordinal).Pending(): // the transaction was prepared for offline signing
		advice = remedy.New("send it again with %s", remedy.SubmitTx("FILE"))
	case tx.Kind == v1alpha1.TxUnjail || tx.Kind == v1alpha1.TxRotate:
		advice = remedy.New("send it again with %s", remedy.On(string(tx.Kind), name))
	default:
		advice = remedy.New("send it again with %s", remedy.Scale(TargetCount(n, CountInputs{})))
	}
	if tx.Account != "" {
		advice = remedy.New("%s, or invalidate it with any other transaction of account %s", advice, tx.Account)
	}
	return remedy.Join("; ", advice, ForgetTxAdvice(n, tx))
}

// ForgetTxAdvice returns the command that ends the wait for a transaction. The risk of that command is that the
// transaction still takes effect, and Rollcall does not notice.
func ForgetTxAdvice(n *v1alpha1.ValidatorNetwork, tx *v1alpha1.InFlightTx) remedy.Advice {
	return remedy.New("if no node has it any more, run: %s",
		remedy.Kubectl("annotate --overwrite vnet %s %s=%s", n.Name, ForgetTxAnnotation, tx.Hash).InNamespace(n.Namespace))
}
