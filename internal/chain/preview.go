package chain

import (
	"context"
	"time"
)

// Previewer is an Adapter that can check a workflow run's transactions before the run changes anything.
type Previewer interface {
	// Preview returns the error that the chain's present state would give a transaction. It sends
	// nothing, reserves nothing, and needs no operator key if the keys have the operator address.
	// The error contains a *Temporary if its cause ends at a known time.
	Preview(ctx context.Context, tx PlannedTx) error
}

// Effect is the kind of a transaction: stake, unstake or unjail.
type Effect string

// The kinds of transactions.
const (
	Stake   Effect = "stake"
	Unstake Effect = "unstake"
	Unjail  Effect = "unjail"
)

// PlannedTx is a transaction that a run will send. Only a stake uses the moniker, the profile and the amount.
type PlannedTx struct {
	Effect Effect
	StakeRequest
	// After maps operator address to voting power, for the validators that the run adds to the set before this transaction.
	After map[string]int64
}

// Temporary is a refusal that ends by itself, such as that of an account whose tokens are still unbonding.
type Temporary struct {
	Err error
	// Left is the time until the refusal ends, by the chain's clock.
	Left time.Duration
}

func (t *Temporary) Error() string { return t.Err.Error() }

// Unwrap returns the refusal.
func (t *Temporary) Unwrap() error { return t.Err }
