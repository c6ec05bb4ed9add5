package reconciler

import (
	"fmt"
	"time"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/plan/drift"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// yieldFor is how long a watcher with a partial view leaves the status to another process.
const yieldFor = 5 * time.Minute

// Recorded is what a watcher has last recorded. A watcher that cannot read a cluster, while a watcher in
// another member can, records that once. Otherwise the two would overwrite each other's status in turn.
type Recorded struct {
	view            string
	token, revision int64
	at              time.Time
}

// partialView identifies the findings of a census that lacks a cluster; empty if it lacks none.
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
	if view != "" && view == r.view && overwritten && s.Now().Sub(r.at) < yieldFor {
		return nil
	}
	if err := record(); err != nil {
		return err
	}
	*r = Recorded{view, s.Network.Status.Token, s.Network.Status.Revision, s.Now()}
	return nil
}
