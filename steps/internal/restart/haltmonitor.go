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
	// diagnosisInterval is how often a wait on a halted chain repeats the diagnosis.
	diagnosisInterval = 20 * time.Second
	// haltTimeout is how long a run keeps the network's lock while it only waits for a halted chain. A lost node may
	// return in that time. If the chain is still halted after that time, the run ends and frees the lock, so that
	// another operation can fix the halt.
	haltTimeout = 2 * time.Minute
)

// haltMonitor diagnoses a halted chain periodically while a run waits for restarted nodes.
type haltMonitor struct {
	diagnosis   *census.Diagnosis // nil unless the chain is halted for a known cause
	diagnosedAt time.Time
	idleSince   time.Time // when the run last had work in progress
	// confirmedStuckPods are the pods whose nodes were stuck in a consensus round in two consecutive diagnoses. The
	// field is set only during the poll that made the second diagnosis.
	confirmedStuckPods []types.UID
}

// update repeats the diagnosis if that is due. It returns the cause of the halt for the progress log, and how long the
// run has had no work in progress. busy is true while the run's own work may still end the halt.
func (m *haltMonitor) update(ctx context.Context, runner *Runner, halted, busy bool) (cause string, idle time.Duration) {
	if !halted {
		*m = haltMonitor{}
		return "", 0
	}
	if busy || m.idleSince.IsZero() {
		m.idleSince = time.Now()
	}
	m.confirmedStuckPods = nil
	if time.Since(m.diagnosedAt) > diagnosisInterval {
		previouslyStuck := m.suspectedStuckPods()
		m.diagnosis, m.diagnosedAt = nil, time.Now()
		if diagnosis, err := runner.session.DiagnoseHalt(ctx); err == nil && diagnosis.Reason != census.CauseUnknown {
			m.diagnosis = diagnosis
		}
		m.confirmedStuckPods = slices.DeleteFunc(previouslyStuck, func(pod types.UID) bool { return !slices.Contains(m.suspectedStuckPods(), pod) })
	}
	cause = "the chain is halted"
	if m.diagnosis != nil {
		cause += ": " + m.diagnosis.Message
	}
	return cause, time.Since(m.idleSince)
}

// suspectedStuckPods returns the pods whose nodes were stuck in a consensus round at the last diagnosis.
func (m *haltMonitor) suspectedStuckPods() []types.UID {
	if m.diagnosis == nil {
		return nil
	}
	return m.diagnosis.StuckPods
}

// addDiagnosis adds the cause of the halt and the next command to the error of a wait.
func (m *haltMonitor) addDiagnosis(err *fault.Error) error {
	if m.diagnosis == nil {
		return err.WithAdvice("find the cause with: %s", remedy.Doctor())
	}
	return err.Because("%s", m.diagnosis.Message).WithAdvice("%s", m.diagnosis.FullAdvice())
}
