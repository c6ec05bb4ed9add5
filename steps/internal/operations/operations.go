// Package operations registers what one operation needs from the others. Each subpackage has the
// admission, the planner, the effects and the finisher of one operation.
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

// Finishers has the function that finishes each kind of transition.
var Finishers = pending.Finishers{
	v1alpha1.TransitionRestart:  roll.FinishRestart,
	v1alpha1.TransitionRollback: roll.FinishRollback,
	v1alpha1.TransitionUpgrade:  upgrade.Finish,
	v1alpha1.TransitionRotate:   rotate.Finish,
	v1alpha1.TransitionHandover: handover.Finish,
	v1alpha1.TransitionResync:   resync.Finish,
	v1alpha1.TransitionRecover:  recovery.Finish,
}
