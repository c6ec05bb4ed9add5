package census

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
)

// ReadWaitingValidators finds the validators that wait for a place in the active set, and stores them in the census.
// When the validators in leaving are unstaked, the strongest waiting validators take their places. A successor that
// does not sign could cost the chain its quorum, so the quorum check needs this list.
func (col *Collector) ReadWaitingValidators(ctx context.Context, census *Census, leaving []Validator) error {
	// The query lists all validators of the chain, so skip it unless a place in the set becomes free.
	lister, ok := col.Adapter.(chain.CandidateLister)
	if !ok || !slices.ContainsFunc(leaving, func(v Validator) bool { return v.SetEntry != nil }) ||
		guardswitch.DisabledByTest("waiting-successor") { // only a test can hide the successors from the quorum check
		return nil
	}
	candidates, err := lister.Candidates(ctx)
	if err != nil {
		return fmt.Errorf("list the validators that wait for a place in the active set: %w", err)
	}
	inSet := map[string]bool{}
	for _, setEntry := range census.ConsensusSet.Members {
		inSet[setEntry.Address] = true
	}
	candidates = slices.DeleteFunc(candidates, func(setEntry chain.SetMember) bool { return inSet[setEntry.Address] })
	slices.SortStableFunc(candidates, func(a, b chain.SetMember) int { return cmp.Compare(b.Power, a.Power) })
	census.WaitingValidators = candidates
	return nil
}
