package reconciler

import (
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// yieldFor is how long a watcher that cannot read all clusters leaves the status updates to another process.
const yieldFor = 5 * time.Minute

// Recorded is a watcher's last status write. A watcher that cannot read one of the network's clusters (a partial
// view) writes its findings only once. Otherwise it and a watcher in another cluster would keep overwriting each
// other's status.
type Recorded struct {
	view            string
	token, revision int64
	at              time.Time
}

// partialView returns a fingerprint of the findings if a cluster could not be read; empty if all clusters were read.
func partialView(c *census.Census, r drift.Report) string {
	if len(c.Units.Unknown()) == 0 {
		return ""
	}
	return fmt.Sprint(r.Summary(), c.Power, c.Halted())
}

// unlessRepeated calls record, unless another process has overwritten the same partial view. r may be nil.
func (r *Recorded) unlessRepeated(s *step.Session, view string, record func() error) error {
	n := s.Network
	if r == nil || n.Spec.Clusters == nil {
		return record()
	}
	overwritten := n.Status.Token == r.token && n.Status.Revision != r.revision && n.Status.ObservedGeneration == n.Generation
	if view != "" && view == r.view &&
		overwritten && s.Now().Sub(r.at) < yieldFor {
		return nil
	}
	if err := record(); err != nil {
		return err
	}
	*r = Recorded{view, s.Network.Status.Token, s.Network.Status.Revision, s.Now()}
	return nil
}
