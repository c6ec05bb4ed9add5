package census

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
)

// ReadSuccessors sets Successors: the waiting validators that would enter the active set when others leave. The
// query lists all of the chain's validators, so it is skipped unless a member of the set leaves.
func (t *Taker) ReadSuccessors(ctx context.Context, c *Census, leaving []Validator) error {
	ranked, ok := t.Adapter.(chain.Ranked)
	if !ok || !slices.ContainsFunc(leaving, func(v Validator) bool { return v.Member != nil }) || control.Disabled("waiting-successor") {
		return nil
	}
	candidates, err := ranked.Candidates(ctx)
	if err != nil {
		return fmt.Errorf("list the validators that wait for a place in the active set: %w", err)
	}
	members := map[string]bool{}
	for _, m := range c.Set.Members {
		members[m.Address] = true
	}
	candidates = slices.DeleteFunc(candidates, func(m chain.Member) bool { return members[m.Address] })
	slices.SortStableFunc(candidates, func(a, b chain.Member) int { return cmp.Compare(b.Power, a.Power) })
	c.Successors = candidates
	return nil
}
