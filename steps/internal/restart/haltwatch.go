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
	// haltTimeout is how long a run keeps the network's lock while it only waits for a halted chain. A lost node may
	// return in that time. After it, the run ends, because the operation that fixes the halt needs the lock.
	haltTimeout = 2 * time.Minute
)

// haltWatch diagnoses a halted chain periodically during one wait.
type haltWatch struct {
	diagnosis *census.Diagnosis // nil unless the chain is halted for a known cause
	diagnosed time.Time
	idle      time.Time // since when the run has had no work in progress
	// stuck are the pods whose nodes were stuck in a consensus round in two consecutive diagnoses. It is set only during
	// the poll that made the second diagnosis.
	stuck []types.UID
}

// follow updates the diagnosis. It returns the cause of the halt for the progress log, and how long the run has had
// no work in progress. busy is true while the run's own work may still end the halt.
func (w *haltWatch) follow(ctx context.Context, g *Runner, halted, busy bool) (cause string, idle time.Duration) {
	if !halted {
		*w = haltWatch{}
		return "", 0
	}
	if busy || w.idle.IsZero() {
		w.idle = time.Now()
	}
	w.stuck = nil
	if time.Since(w.diagnosed) > diagnoseEvery {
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

// suspects returns the pods whose nodes were stuck in a consensus round at the last diagnosis.
func (w *haltWatch) suspects() []types.UID {
	if w.diagnosis == nil {
		return nil
	}
	return w.diagnosis.Stuck
}

// explain adds the cause of the halt and the next command to the error of a wait.
func (w *haltWatch) explain(err *fault.Error) error {
	if w.diagnosis == nil {
		return err.Hint("find the cause with: %s", remedy.Doctor())
	}
	return err.Because("%s", w.diagnosis.Message).Hint("%s", w.diagnosis.Next())
}
