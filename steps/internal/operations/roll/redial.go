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

// errRedial marks an extra batch. It restarts a validator whose only peer is the next validator of the roll, so that
// the restarted node dials more peers first.
var errRedial = errors.New("a dependent validator restarts first")

// keepRevision plans the restart of a validator with its current pod template instead of the new one.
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

// maxFailedRolls is the number of failed or interrupted rolls after which reconcile stops restarting nodes to redial.
const maxFailedRolls = 3

// maxRedials returns how often this run may restart a validator so that it dials its peers again. If the node's
// settings name no other peer, each attempt of reconcile would only cost the validator more blocks. The removal of a
// halt height is worth that cost.
func (r *roller) maxRedials(c *census.Census) int {
	failed := r.Resumptions
	for i, op := range network.Operations(r.s.Network) {
		if op.Type != operation.Roll || i > 2*maxFailedRolls { // each attempt may be followed by a run that only verifies its last redial
			break
		}
		if op.Phase == v1alpha1.OperationFailed {
			failed++
		}
	}
	if r.s.Common.Repair && failed >= maxFailedRolls && !plan.PendingHaltHeight(r.s.Network, c, r.s.Wanted).Removes() {
		return 0
	}
	return restart.MaxRedials
}
