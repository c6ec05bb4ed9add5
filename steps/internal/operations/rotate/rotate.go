// Package rotate checks, plans, executes and finishes the rotation of a validator's consensus key.
package rotate

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
	"github.com/rollcall-dev/rollcall/steps/internal/restart"
)

// rotation executes the key rotations of one run. Each is recorded in the ValidatorNetwork's status as a transition
// of the kind Rotate, so that a later run can finish it.
type rotation struct {
	*restart.Runner
	s *step.Session
}

// Run changes the key of the recorded plan on the chain. lastBlock bounds the wait for the old key's
// last block.
func Run(ctx context.Context, s *step.Session, patience readiness.Patience, lastBlock step.Limit) (step.Result, error) {
	p, err := plan.Recorded(s.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	if p.Key == "" {
		return step.Result{Message: "the plan has no key to rotate"}, nil
	}
	o, rot := p.Subject(s.Order), &rotation{restart.New(s, patience), s}
	// With offline signing, no transition is recorded yet: the validator keeps its old key until the user supplies
	// the signed transaction.
	if s.Network.Spec.Keys.Offline && s.Common.SignedTx.Validator == "" && network.Transition(s.Network, o) == nil {
		if _, err := transact(ctx, s, o); err != nil {
			return step.Result{}, err
		}
	}
	t, err := planTransition(ctx, s, rot.Runner, o, p.Key)
	if err == nil {
		err = rot.Begin(ctx, map[int]*v1alpha1.Transition{o: t})
	}
	if err != nil {
		return step.Result{}, err
	}
	msg, err := rot.changeOnChain(ctx, o, lastBlock)
	if err == nil && network.Transition(s.Network, o) == nil {
		err = fault.New(fault.Refused, "the Secret of %s changed during the run, so its key was not rotated", s.Order.Title(o)).
			Hint("%s, then run: %s", remedy.FixNode.As("check the Secret"), remedy.Rotate(s.Order.Name(o)))
	}
	return step.Result{Message: msg, Outputs: map[string]string{"key": p.Key}}, err
}

// planTransition returns the transition of the rotation: a new one, or the one that an earlier run left.
func planTransition(ctx context.Context, s *step.Session, g *restart.Runner, ordinal int, key string) (*v1alpha1.Transition, error) {
	if t := network.Transition(s.Network, ordinal); t != nil && t.Kind == v1alpha1.TransitionRotate && t.ToKey == key {
		if t.Stalled != "" { // its deadline has passed
			t.Stalled, t.JailHeight = "", 0
		}
		return t, nil
	}
	ks, err := s.Keys(ctx, []int{ordinal})
	if err != nil {
		return nil, err
	}
	c, err := g.Census(ctx)
	if err != nil {
		return nil, err
	}
	v := c.Get(ordinal)
	t := gate.Start(v1alpha1.TransitionRotate, c.Height, c.Units.Each[ordinal])
	t.FromKey, t.ToKey, t.RemoteSigner = cmp.Or(v.Retired, v.Identity.Address), key, ks[ordinal].Remote
	blocks, err := gate.JailBudget(ctx, s, c, v)
	if err != nil {
		return nil, err
	}
	if blocks >= 0 && !t.RemoteSigner && c.Voting(*v) {
		t.JailHeight = c.Height + blocks
	}
	return t, nil
}
