package roll

import (
	"context"
	"errors"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// errRedial marks a batch that is no part of the roll: the next validator of the roll is its only
// connection to the others.
var errRedial = errors.New("a dependent validator restarts first")

// keepRevision returns the transition that restarts a validator without the roll's template.
func (r *roller) keepRevision(ctx context.Context, c *census.Census, v census.Validator) (map[int]*v1alpha1.Transition, error) {
	t, err := gate.PlanRestart(ctx, r.s, c, v, gate.Intent{})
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

// futileRolls is after how many failed or interrupted attempts reconcile leaves the redials to a user.
const futileRolls = 3

// maxRedials is how often this run may restart a dependent validator. Where the settings name no other
// peer, each of reconcile's attempts would only cost that validator more blocks. The removal of a halt height is worth them.
func (r *roller) maxRedials(c *census.Census) int {
	failed := r.Resumptions
	for i, op := range network.Operations(r.s.Network) {
		if op.Type != operation.Roll || i > 2*futileRolls { // a run that only proves the last redial may follow each attempt
			break
		}
		if op.Phase == v1alpha1.OperationFailed {
			failed++
		}
	}
	if r.s.Common.Repair && failed >= futileRolls && !plan.PendingHaltHeight(r.s.Network, c, r.s.Wanted).Removes() {
		return 0
	}
	return restart.MaxRedials
}
