package restart

import (
	"context"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

const (
	// diagnoseEvery is how often a wait on a halted chain repeats the diagnosis.
	diagnoseEvery = 20 * time.Second
	// haltPatience is how long a run keeps the lock on a halted chain while it has nothing to wait for
	// but blocks. A node that was lost may return in that time, and the remedy needs the lock.
	haltPatience = 2 * time.Minute
)

// haltWatch follows the halts of a chain during one wait.
type haltWatch struct {
	diagnosis *census.Diagnosis // nil unless the chain is halted for a known cause
	diagnosed time.Time
	idle      time.Time // since when the run has only waited for the halted chain
	// stuck are the pods whose nodes were stuck in the round at the previous diagnosis, and in one that
	// the current poll has made.
	stuck []types.UID
}

// follow returns the cause of a halt for the progress log, and for how long the run has only waited. busy
// is true while the run's own work may still end the halt.
func (w *haltWatch) follow(ctx context.Context, g *Runner, halted, busy bool) (cause string, idle time.Duration) {
	if !halted {
		*w = haltWatch{}
		return "", 0
	}
	if busy || w.idle.IsZero() {
		w.idle = time.Now()
	}
	if w.stuck = nil; time.Since(w.diagnosed) > diagnoseEvery {
		before := w.suspects()
		w.diagnosis, w.diagnosed = nil, time.Now()
		if d, err := g.s.Diagnose(ctx); err == nil && d.Cause != census.CauseUnknown {
			w.diagnosis = d
		}
		w.stuck = slices.DeleteFunc(before, func(pod types.UID) bool { return !slices.Contains(w.suspects(), pod) })
	}
	cause = "the chain is halted"
	if w.diagnosis != nil {
		cause += ": " + w.diagnosis.Message
	}
	return cause, time.Since(w.idle)
}

// suspects returns the pods whose nodes were stuck in the round at the last diagnosis.
func (w *haltWatch) suspects() []types.UID {
	if w.diagnosis == nil {
		return nil
	}
	return w.diagnosis.Stuck
}

// explain adds the cause of the halt and its remedy to the error of a wait.
func (w *haltWatch) explain(err *fault.Error) error {
	if w.diagnosis == nil {
		return err.Hint("find the cause with: %s", remedy.Doctor())
	}
	return err.Because("%s", w.diagnosis.Message).Hint("%s", w.diagnosis.Next())
}
