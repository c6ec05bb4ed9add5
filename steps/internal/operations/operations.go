// Package operations lists the functions that finish the work of an interrupted run. Each subpackage checks, plans,
// executes and finishes one operation.
package operations

import (
	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/handover"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/recovery"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/resync"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/roll"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/rotate"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
	"github.com/rollcall-dev/rollcall/steps/internal/pending"
)

// Finishers maps each kind of transition to the function that finishes it. A run records it in the ValidatorNetwork's
// status, so that a later run can finish it.
var Finishers = pending.Finishers{
	v1alpha1.TransitionRestart:  roll.FinishRestart,
	v1alpha1.TransitionRollback: roll.FinishRollback,
	v1alpha1.TransitionUpgrade:  upgrade.Finish,
	v1alpha1.TransitionRotate:   rotate.Finish,
	v1alpha1.TransitionHandover: handover.Finish,
	v1alpha1.TransitionResync:   resync.Finish,
	v1alpha1.TransitionRecover:  recovery.Finish,
}
