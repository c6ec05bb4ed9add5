// Package steps lists every step, for the binary that holds them all.
package steps

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/backupstate"
	"github.com/rollcall-dev/rollcall/steps/findmachines"
	"github.com/rollcall-dev/rollcall/steps/forceunlock"
	"github.com/rollcall-dev/rollcall/steps/makegenesis"
	"github.com/rollcall-dev/rollcall/steps/reconcile"
	"github.com/rollcall-dev/rollcall/steps/restorestate"
	"github.com/rollcall-dev/rollcall/steps/run"
	"github.com/rollcall-dev/rollcall/steps/watch"
)

// All are the steps, in the order in which the help lists them.
var All = slices.Concat(run.Steps, []step.Step{
	findmachines.Step, forceunlock.Step, backupstate.Step, restorestate.Step, makegenesis.Step, run.Step, reconcile.Step, watch.Step,
})

// Find returns the step with the name.
func Find(name string) (step.Step, bool) {
	for _, s := range All {
		if s.Name() == name {
			return s, true
		}
	}
	return nil, false
}
