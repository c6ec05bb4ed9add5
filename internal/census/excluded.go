package census

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// markExcluded marks the bonded validators that will not enter the consensus set, so that no operation waits for
// them. If the query fails, the validator still counts as entering, which only delays changes.
func (t *Taker) markExcluded(ctx context.Context, c *Census) {
	capped, ok := t.Adapter.(chain.Capped)
	if !ok {
		return
	}
	var outside []int
	for _, v := range c.Validators {
		r := v.Record
		if v.Member == nil &&
			r.Status == chain.Bonded && !r.Foreign && !r.Stakeless {
			outside = append(outside, v.Ordinal)
		}
	}
	answers, _ := queryByOrdinal(outside, func(o int) (bool, error) {
		ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
		defer cancel()
		return capped.Excluded(ctx, c.Get(o).Identity)
	})
	for o, excluded := range answers {
		if v := c.Get(o); excluded {
			v.Excluded, v.Record.Status = true, chain.Waiting
		}
	}
}
