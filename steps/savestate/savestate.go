// Package savestate is the step that writes down what the network is now.
//
// It guarantees that what it writes was read from the chain and the cluster in
// this very step, that a writer with a newer token is never overwritten, and
// that the operation is marked as succeeded only then. It never writes keys,
// nor what the StatefulSet says by itself.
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
var Step = step.New("save-state", "write down what the network is now and that the operation is done", save, step.UnderLock("nothing to save"))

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
