package upgrade

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain/nodelog"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// whileHalted returns what keeps the chain halted after the pods were replaced. It ends the wait for a
// fault that needs a user, because the remedy needs the lock. A node that runs and does not respond
// yet is starting: it executes the upgrade's block, with all migrations, before it opens its RPC port.
func (w *waiter) whileHalted(ctx context.Context, f *Facts, subjects roster.Ordinals, reconnecting bool) (waiting string) {
	starting, crashing, troubles := w.classifyPods(f, subjects)
	waiting = cmp.Or(fault.Several(troubles), fmt.Sprintf("a block above height %d", w.record.Height))
	if !plan.HoldAThird(w.s.Network, crashing, subjects) && (len(starting) > 0 || reconnecting) {
		if w.stuck = (time.Time{}); len(troubles) == 0 && len(starting) > 0 {
			return fault.Several(f.Units.Order.Names(starting)) + " to start and to run the migrations"
		}
		return waiting
	}
	if w.stuck.IsZero() {
		w.stuck, w.diagnosis = time.Now(), ""
	}
	if time.Since(w.stuck) <= w.gate.Patience.TroubleAfter {
		return cmp.Or(w.diagnosis, waiting)
	}
	w.stuck = time.Now()
	d, err := w.s.Diagnose(ctx)
	switch {
	case err != nil:
		return waiting
	case len(crashing) == 0 && slices.Contains([]census.Cause{census.CauseUnknown, census.CauseTooLittlePower, census.CauseStarting}, d.Cause):
		w.diagnosis = waiting + ": " + d.Message // other operators may still be upgrading
		return w.diagnosis
	}
	w.doubleSignCheck = w.doubleSignCheck || d.Cause == census.CauseDoubleSignCheck
	w.failure = fault.New(fault.TimedOut, "the chain did not resume: %s", fault.Several(append([]string{d.Message}, troubles...)))
	return waiting
}

// classifyPods returns the validators that are starting, those that crash, and the troubles of their pods.
func (w *waiter) classifyPods(f *Facts, subjects roster.Ordinals) (starting, crashing roster.Ordinals, troubles []string) {
	for _, o := range subjects {
		pod := f.Units.Each[o].Pod
		if pod == nil || pod.DeletionTimestamp != nil {
			starting = append(starting, o)
			continue
		}
		_, responds := f.Nodes[o]
		trouble := w.proof.Trouble(o)
		switch {
		case trouble != "" && workload.LastExit(pod) != nil:
			crashing = append(crashing, o)
			w.doubleSignCheck = w.doubleSignCheck || nodelog.DoubleSignPanic(trouble)
		case !responds:
			starting = append(starting, o)
		}
		if trouble != "" {
			troubles = append(troubles, trouble)
		}
	}
	return starting, crashing, troubles
}
