// Package steps lists every step of the rollcall binary. A step is one command, such as "rollcall stake", and each
// has its own package in this directory. An operation is a sequence of steps; internal/operation/table.go defines
// them all.
//
// The main operation, a scale-up, has nine steps:
//
//  1. acquirelock acquires the network's lock.
//  2. loadkeys validates the validators' keys.
//  3. plan prints the changes, and refuses unsafe ones.
//  4. scale starts the new pods.
//  5. waitready waits until the new nodes are synced.
//  6. stake stakes the new validators, in batches that keep the quorum.
//  7. verifyconsensus verifies from block signatures that they sign.
//  8. savestate records the result in the ValidatorNetwork's status.
//  9. releaselock releases the lock.
//
// The other operations also use unstake, roll, awaitheight, handover, rotate, unjail, resync and restartchain.
// Package run runs a whole operation in one process. Packages reconcile and watch repair differences between the
// desired and the observed state. The remaining steps are findmachines, makegenesis, backupstate, restorestate and
// forceunlock. Shared code is in steps/internal.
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

// All lists every step, in the order of the binary's help text.
var All = slices.Concat(run.Steps, []step.Step{
	findmachines.Step, forceunlock.Step, backupstate.Step, restorestate.Step, makegenesis.Step, run.Step, reconcile.Step, watch.Step,
})

// Find returns the step with the given name, and whether it exists.
func Find(name string) (step.Step, bool) {
	for _, s := range All {
		if s.Name() == name {
			return s, true
		}
	}
	return nil, false
}
