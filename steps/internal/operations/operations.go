// Package operations lists the functions that finish the work of an interrupted run. Each subpackage checks, plans,
// executes and finishes one operation.
package operations

import (
	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/handover"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/recovery"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/resync"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/rotate"
	"github.com/rollcall-dev/rollcall/steps/internal/operations/upgrade"
	"github.com/rollcall-dev/rollcall/steps/internal/pending"
)

// Finishers has each operation's actions, by the kind of its transitions. A restart and a rollback need only the default actions.
var Finishers = pending.Finishers{
	v1alpha1.TransitionUpgrade:  upgrade.Handlers,
	v1alpha1.TransitionRotate:   rotate.Handlers,
	v1alpha1.TransitionHandover: handover.Handlers,
	v1alpha1.TransitionResync:   resync.Handlers,
	v1alpha1.TransitionRecover:  recovery.Handlers,
}
