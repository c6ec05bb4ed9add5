package census

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
)

// ReadWaitingValidators stores in the census (the observed state of the network) the validators that would enter the
// active set when the leaving validators are unstaked. The query lists all validators of the chain, so it is skipped
// unless one of the leaving validators is in the consensus set.
func (col *Collector) ReadWaitingValidators(ctx context.Context, census *Census, leaving []Validator) error {
	ranked, ok := col.Adapter.(chain.CandidateLister)
	if !ok || !slices.ContainsFunc(leaving, func(v Validator) bool { return v.SetEntry != nil }) || control.Disabled("waiting-successor") {
		return nil
	}
	candidates, err := ranked.Candidates(ctx)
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
