package census

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// markExcluded finds the bonded validators that will not enter the consensus set, and marks them in the census (the
// observed state of the network). This happens on chains whose consensus set has fewer places than x/staking has
// bonded validators. Without the mark, an operation would wait for such a validator to join.
//
// If the query fails, the validator still counts as joining, which only delays changes.
func (col *Collector) markExcluded(ctx context.Context, census *Census) {
	capped, ok := col.Adapter.(chain.ExclusionReporter)
	if !ok {
		return
	}
	var bondedOutsideSet []int
	for _, validator := range census.Validators {
		record := validator.StakingRecord
		if validator.SetEntry == nil &&
			record.Status == chain.Bonded && !record.Foreign && !record.Stakeless {
			bondedOutsideSet = append(bondedOutsideSet, validator.Ordinal)
		}
	}
	isExcluded, _ := queryByOrdinal(bondedOutsideSet, func(ordinal int) (bool, error) {
		ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
		defer cancel()
		return capped.Excluded(ctx, census.Get(ordinal).Identity)
	})
	for ordinal, excluded := range isExcluded {
		if validator := census.Get(ordinal); excluded {
			validator.IsExcludedFromSet, validator.StakingRecord.Status = true, chain.Waiting
		}
	}
}
