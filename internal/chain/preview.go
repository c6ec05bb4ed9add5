package chain

import (
	"context"
	"time"
)

// Previewer is an Adapter that can check the transactions of an operation, such as a scale-up, before the operation
// changes anything.
type Previewer interface {
	// Preview returns the error with which the chain would reject a transaction in its present state. It sends
	// nothing, reserves nothing, and needs no operator key if tx.Keys has the operator address. If the chain will
	// accept the transaction after a known time, the error wraps a *TemporaryError.
	Preview(ctx context.Context, tx PlannedTx) error
}

// TxKind is the kind of a transaction: stake, unstake or unjail.
type TxKind string

// The kinds of transactions.
const (
	TxStake   TxKind = "stake"
	TxUnstake TxKind = "unstake"
	TxUnjail  TxKind = "unjail"
)

// PlannedTx is a transaction that an operation will send. Only a stake uses the moniker, the profile and the amount.
type PlannedTx struct {
	Kind TxKind
	StakeRequest
	// EarlierJoins has the validators that the operation adds to the set before this transaction. It maps operator
	// address to voting power.
	EarlierJoins map[string]int64
}

// TemporaryError is a refusal that ends by itself, such as that of an account whose tokens are still unbonding.
type TemporaryError struct {
	Err error
	// Remaining is the time until the refusal ends, by the chain's clock.
	Remaining time.Duration
}

func (t *TemporaryError) Error() string { return t.Err.Error() }

// Unwrap returns the refusal.
func (t *TemporaryError) Unwrap() error { return t.Err }
