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

// A validator whose only peer is about to restart would be disconnected from the chain. The rolling restart ("roll")
// therefore restarts that validator first, with an unchanged pod, so that it resolves and dials all its peers again.
// Such an extra restart is called a redial.

// errRedialFirst reports that the next batch is a redial, and not a regular step of the roll.
var errRedialFirst = errors.New("a dependent validator restarts first")

// planRestartWithSameRevision plans the restart of a validator with its current pod template instead of the new one.
func (r *roller) planRestartWithSameRevision(
	ctx context.Context, snapshot *census.Census, validator census.Validator,
) (map[int]*v1alpha1.Transition, error) {
	record, err := gate.PlanRestart(ctx, r.session, snapshot, validator, gate.RestartOptions{})
	return map[int]*v1alpha1.Transition{validator.Ordinal: record}, err
}

// redial restarts validators so that their nodes resolve and dial their peers again.
func (r *roller) redial(ctx context.Context, batch map[int]*v1alpha1.Transition) error {
	skipped, err := r.runner.Restart(ctx, batch, nil)
	for o := range batch {
		if !skipped.Has(o) {
			r.redialCount[o]++
		}
	}
	return err
}

// maxFailedRolls is the number of failed or interrupted rolls after which the periodic reconciliation makes no more
// redials.
const maxFailedRolls = 3

// maxRedials returns how often this run may redial one validator.
//
// A repair by the periodic reconciliation gets no redials after maxFailedRolls failures, because the redials evidently
// do not help. For example, the node's settings may name only one peer. Each redial then only makes the validator miss
// more blocks.
//
// A roll that removes a halt height always gets its redials, because every node that keeps the setting will stop at
// that height.
func (r *roller) maxRedials(snapshot *census.Census) int {
	failed := r.Resumptions
	for i, op := range network.OperationsNewestFirst(r.session.Network) {
		// The history may have two entries for each failed roll: the roll itself, and a later run that only verified
		// the roll's last redial. So look at twice as many entries.
		if op.Type != operation.Roll || i > 2*maxFailedRolls {
			break
		}
		if op.Phase == v1alpha1.OperationFailed {
			failed++
		}
	}
	if r.session.Common.Repair && failed >= maxFailedRolls && !plan.PendingHaltHeight(r.session.Network, snapshot, r.session.DesiredValidators).IsRemoval() {
		return 0
	}
	return restart.MaxRedials
}
