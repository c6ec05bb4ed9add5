package census

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// markExcluded finds the bonded validators that will not enter the consensus set, and marks them in the census. This
// happens on chains whose consensus set has fewer places than x/staking has bonded validators. Without the mark, an
// operation that has staked such a validator would wait in vain for it to join the set.
//
// If the query for a validator fails, the validator is not marked. Operations then keep waiting for it to join, which
// delays them but is safe.
func (col *Collector) markExcluded(ctx context.Context, census *Census) {
	reporter, ok := col.Adapter.(chain.ExclusionReporter)
	if !ok {
		return
	}
	var bondedOutsideSet []int
	for _, validator := range census.Validators {
		record := validator.StakingRecord
		// A Foreign record has another consensus key than this validator. A Stakeless record is from a chain without
		// x/staking. The size limit of the set explains neither case.
		if validator.SetEntry == nil &&
			record.Status == chain.Bonded && !record.Foreign && !record.Stakeless {
			bondedOutsideSet = append(bondedOutsideSet, validator.Ordinal)
		}
	}
	isExcluded, _ := queryByOrdinal(bondedOutsideSet, func(ordinal int) (bool, error) {
		ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
		defer cancel()
		return reporter.Excluded(ctx, census.Get(ordinal).Identity)
	})
	for ordinal, excluded := range isExcluded {
		if validator := census.Get(ordinal); excluded {
			validator.IsExcludedFromSet, validator.StakingRecord.Status = true, chain.Waiting
		}
	}
}
