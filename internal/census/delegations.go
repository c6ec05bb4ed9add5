package census

import (
	"context"
	"fmt"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// ReadDelegations sets the field Delegated of the given validators in the census, if the chain has delegations.
func (col *Collector) ReadDelegations(ctx context.Context, census *Census, validators []Validator) error {
	reporter, hasDelegations := col.Adapter.(chain.DelegationReporter)
	if !hasDelegations {
		return nil
	}
	var ordinals []int
	for _, validator := range validators {
		ordinals = append(ordinals, validator.Ordinal)
	}
	amounts, errs := queryByOrdinal(ordinals, func(ordinal int) (string, error) {
		amount, err := reporter.Delegated(ctx, census.Get(ordinal).Identity)
		if err != nil {
			err = fmt.Errorf("read the delegations of %s: %w", census.DisplayName(ordinal), err)
		}
		return amount, err
	})
	for ordinal, amount := range amounts {
		census.Get(ordinal).Delegated = amount
	}
	return fault.JoinByOrdinal(errs)
}
