package sim

import (
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// This file checks that reconcile does not repeat work in silence (I10). It reads the world, and not status.attempts.

// futileRuns is the number of runs with equal inputs after which Stalled must be set.
const futileRuns = 3

// repeats counts the repairs in a row that have begun in the same state.
type repeats struct {
	state string
	runs  int
}

// checkRepeat is called with the note of each repair that starts. Before the faults have ended, a failure
// may not have been recorded.
func (w *world) checkRepeat(repair string) {
	if !w.settling || time.Now().Before(w.faultsUntil) {
		w.repeats = repeats{}
		return
	}
	if state := repair + w.repairInputs(); state != w.repeats.state {
		w.repeats = repeats{state: state}
	}
	if w.repeats.runs >= futileRuns && !w.condition(v1alpha1.ConditionStalled) {
		w.violate(NoDeadEnd, "%d runs with equal inputs have not helped, and Stalled is not set: %s", futileRuns, repair)
	}
	w.repeats.runs++
}

func (w *world) repairInputs() string {
	state := fmt.Sprint(w.halted(), w.network().Spec.Wanted)
	for _, p := range w.allPods() {
		state += fmt.Sprintln(p.UID, workload.IsReady(p))
	}
	for _, v := range w.validators {
		state += fmt.Sprintln(w.chain.Validator(v.operator).Status)
	}
	return state
}
