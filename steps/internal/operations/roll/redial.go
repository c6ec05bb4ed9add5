package roll

import (
	"context"
	"errors"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// errRedial marks a batch that is no part of the roll: the next validator of the roll is its only
// connection to the others.
var errRedial = errors.New("a dependent validator restarts first")

// keepRevision returns the transition that restarts a validator without the roll's template.
func (r *roller) keepRevision(ctx context.Context, c *census.Census, v census.Validator) (map[int]*v1alpha1.Transition, error) {
	t, err := gate.PlanRestart(ctx, r.s, c, v, false, chain.Upgrade{})
	return map[int]*v1alpha1.Transition{v.Ordinal: t}, err
}

// redial restarts validators so that their nodes resolve and dial their peers again.
func (r *roller) redial(ctx context.Context, batch map[int]*v1alpha1.Transition) error {
	skipped, err := r.gate.Restart(ctx, batch, nil)
	for o := range batch {
		if !skipped.Has(o) {
			r.redialed[o]++
		}
	}
	return err
}
