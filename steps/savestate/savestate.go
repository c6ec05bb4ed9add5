// Package savestate is the step that records the observed state of the network in the
// ValidatorNetwork's status, and marks the operation as succeeded.
//
// The step reads the chain and the cluster itself, and records only what it has read. It never
// overwrites the status of a run with a newer fencing token. It does not record keys or the
// fields of the StatefulSet.
//
// A scale-up never unstakes. If an interrupted operation has left a surplus validator staked, the
// step fails a scale-up that a user started, because the network does not have the requested count.
// The same applies to a scale-down that leaves a desired validator without a stake.
package savestate

import (
	"cmp"
	"context"
	"fmt"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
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
	if err := cmp.Or(refuseSurplus(s, c), refuseShortfall(s, c)); err != nil {
		return step.Result{}, err
	}
	var msg string
	n, err := s.Store.UpdateStatus(ctx, s.Held.Token(), func(n *v1alpha1.ValidatorNetwork) bool {
		network.Record(n, c)
		msg = fmt.Sprintf("%s done at height %d: %d bonded, %d signing", operation.Of(s.Common.Operation).Subject(len(s.Wanted)), c.Height, n.Status.Bonded, n.Status.Signing)
		network.Succeed(n, s.Common.RunUID, s.Step, msg, s.Now())
		if s.Common.Repair || s.Common.Resume {
			network.KeepStall(n)
		}
		if s.Common.Repair {
			network.CountSuccess(n, s.Now())
		}
		return true
	})
	if err != nil {
		return step.Result{}, err
	}
	s.Network = n
	s.Event(ctx, network.Normal, "Succeeded", msg)
	return step.Result{Message: msg}, nil
}

// refuseSurplus returns an error if a user's scale-up leaves more validators staked than requested. A scale-up that
// reconcile has started is exempt, because reconcile follows it with a scale-down.
func refuseSurplus(s *step.Session, c *census.Census) error {
	if !operation.Of(s.Common.Operation).OnlyStakes() || s.Common.Repair || control.Disabled("surplus-stake") {
		return nil
	}
	var names []string
	for _, v := range plan.Leaving(c, s.Wanted) {
		if v.Record.Status != chain.Tombstoned { // that status is permanent, with or without a stake
			names = append(names, s.Order.Name(v.Ordinal))
		}
	}
	if len(names) == 0 {
		return nil
	}
	return fault.New(fault.Refused, "the %d desired validators are in consensus, but a scale-up does not unstake the surplus: %s", len(s.Wanted), fault.Names(names)).
		Hint("%s to unstake the surplus, or run: %s", remedy.Wait.As("wait for reconcile"), remedy.Remove(names...))
}

// refuseShortfall returns an error if a user's scale-down leaves fewer validators staked than requested.
func refuseShortfall(s *step.Session, c *census.Census) error {
	if op := operation.Of(s.Common.Operation); !op.ScalesDown() || op.Retires || s.Common.Repair {
		return nil
	}
	var names []string
	for _, v := range plan.Joining(c, s.Wanted) {
		if !v.Staked() && !v.Record.Stakeless {
			names = append(names, s.Order.Name(v.Ordinal))
		}
	}
	if len(names) == 0 {
		return nil
	}
	return fault.New(fault.Refused, "the surplus validators are removed, but a scale-down does not stake the desired ones: %s", fault.Names(names)).
		Hint("%s to stake them, or run: %s", remedy.Wait.As("wait for reconcile"), remedy.Scale(len(s.Wanted)))
}
