package chain

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// ExclusionReporter is an Adapter of a chain whose consensus set may omit bonded validators. The Cosmos Hub, for
// example, bonds more validators than it admits to consensus.
type ExclusionReporter interface {
	// Excluded reports whether a validator is missing from the consensus set, although it has been bonded long enough
	// to have entered the set.
	Excluded(ctx context.Context, id Identity) (bool, error)
}

// CandidateLister is an Adapter of a chain that fills a limited consensus set with the validators that have the most power.
type CandidateLister interface {
	// Candidates returns the validators that are eligible for the consensus set, whether or not they are in it.
	// If a validator is outside the set and Rollcall does not support its key type, its Address is empty.
	Candidates(ctx context.Context) ([]SetMember, error)
}

// StakelessChainError returns the error for an action that needs a transaction, on a chain whose set does not depend
// on stake. A proof-of-authority chain is an example.
func StakelessChainError(action string) *fault.Error {
	return fault.New(fault.Refused, "cannot %s: the chain's validator set does not come from x/staking", action).
		WithAdvice("change the set through the chain's authority or provider chain (add a key only once its node is synced), then run %s or %s",
			remedy.ScaleN(), remedy.Remove("NAME"))
}
