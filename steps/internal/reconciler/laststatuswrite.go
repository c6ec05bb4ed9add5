package reconciler

import (
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// A network that spans several Kubernetes clusters has a watcher (a process that reconciles continuously) in each. If
// the clusters cannot reach each other, the watchers see different states, and would keep overwriting each other's
// status. So a watcher that cannot read one of the clusters (it has a "partial view") gives way: if another process
// overwrites its findings, it does not write the same findings again for a while.

// statusYieldPeriod is how long a watcher that cannot read all clusters leaves the status updates to another process.
const statusYieldPeriod = 5 * time.Minute

// LastStatusWrite remembers a watcher's last status write.
type LastStatusWrite struct {
	fingerprint     string
	token, revision int64
	writtenAt       time.Time
}

// partialViewFingerprint returns a fingerprint of the findings if a cluster could not be read; empty if all clusters were read.
func partialViewFingerprint(observed *census.Census, report drift.Report) string {
	if len(observed.NodeStates.UnreadableNodes()) == 0 {
		return ""
	}
	return fmt.Sprint(report.Summary(), observed.Power, observed.IsHalted())
}

// writeUnlessRepeated calls write, unless this watcher has recently written the same partial view, and another process
// has overwritten it since. fingerprint is empty if the view is complete. r may be nil.
func (r *LastStatusWrite) writeUnlessRepeated(s *step.Session, fingerprint string, write func() error) error {
	n := s.Network
	if r == nil || n.Spec.Clusters == nil {
		return write()
	}
	overwritten := n.Status.Token == r.token && n.Status.Revision != r.revision && n.Status.ObservedGeneration == n.Generation
	if fingerprint != "" && fingerprint == r.fingerprint &&
		overwritten && s.Now().Sub(r.writtenAt) < statusYieldPeriod {
		return nil
	}
	if err := write(); err != nil {
		return err
	}
	*r = LastStatusWrite{fingerprint, s.Network.Status.Token, s.Network.Status.Revision, s.Now()}
	return nil
}
