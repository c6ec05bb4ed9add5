// Package savestate is the step that records the observed state of the network in the
// ValidatorNetwork's status, and marks the operation as succeeded.
//
// The step reads the chain and the cluster itself, and records only what it has read. It never
// overwrites the status of a run with a newer fencing token. It does not record keys or the
// fields of the StatefulSet.
package savestate

import (
	"context"
	"fmt"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Config of the step.
type Config struct{ step.Common }

// Step is save-state.
var Step = step.New("save-state", "record the observed state and mark the operation as succeeded", save, step.UnderLock("nothing to save"))

func save(ctx context.Context, s *step.Session, _ Config) (step.Result, error) {
	c, err := s.Take(ctx, census.Options{Wanted: s.Wanted})
	if err != nil {
		return step.Result{}, err
	}
	var msg string
	n, err := s.Store.UpdateStatus(ctx, s.Held.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
		network.Record(n, c)
		msg = fmt.Sprintf("%s to %d validators done at height %d: %d bonded, %d signing", s.Common.Operation, len(s.Wanted), c.Height, n.Status.Bonded, n.Status.Signing)
		if op := s.Common.Operation; plan.Restarts(string(op)) {
			msg = fmt.Sprintf("%s done at height %d: %d bonded, %d signing", op, c.Height, n.Status.Bonded, n.Status.Signing)
		}
		network.Succeed(n, s.Common.RunUID, s.Step, msg, s.Now())
		return true
	})
	if err != nil {
		return step.Result{}, err
	}
	s.Network = n
	s.Event(ctx, network.Normal, "Succeeded", msg)
	return step.Result{Message: msg}, nil
}
