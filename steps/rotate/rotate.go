// Package rotate is the step that has the chain take a new consensus key for a validator.
//
// It guarantees that the transaction is sent once, for the key that the validator's Secret
// holds, and that the old key's last block is there before the step ends: the pod may get the
// new key then. It restarts nobody; roll does, and proves that the new key signs. The
// rotation is recorded in the roster before the transaction, so that any later run can finish it.
//
// Where a remote signer has the key, people swap the signers when this step says so, and it ends
// when the new key signs: the chain counts no vote of the old one from then on, so it doesn't
// guarantee that the old signer is stopped.
package rotate

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/transition"
	"github.com/rollcall-dev/rollcall/steps/waitready"
)

// Config of the step.
type Config struct {
	step.Common
	waitready.Patience
	RotateTimeout step.Limit `split_words:"true" default:"10 blocks, at least 1m" desc:"how long the old key's last block may take"`
}

// Step is rotate.
var Step = step.New("rotate", "have the chain take a validator's new consensus key", rotate, step.UnderLock("no key is changed"))

func rotate(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
	p, err := plan.Recorded(s.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	if p.Key == "" {
		return step.Result{Message: "no key is to be changed"}, nil
	}
	o, gate := p.Subject(s.Order), transition.NewGate(s, c.Patience)
	t, err := intend(ctx, s, gate, o, p.Key)
	if err == nil {
		err = gate.Begin(ctx, map[int]*v1alpha1.Transition{o: t})
	}
	if err != nil {
		return step.Result{}, err
	}
	msg, err := gate.RotateOnChain(ctx, o, c.RotateTimeout)
	if err == nil && network.Transition(s.Network, o) == nil {
		err = fault.New(fault.Refused, "the Secret of %s changed during the run, so its key was not rotated", s.Order.Title(o)).Hint("check the Secret, and run again")
	}
	return step.Result{Message: msg, Outputs: map[string]string{"key": p.Key}}, err
}

// intend returns the transition of the rotation: a new one, or the one that an earlier run left.
func intend(ctx context.Context, s *step.Session, gate *transition.Gate, ordinal int, key string) (*v1alpha1.Transition, error) {
	if t := network.Transition(s.Network, ordinal); t != nil && t.Kind == v1alpha1.TransitionRotate && t.ToKey == key {
		t.Stalled, t.JailHeight = "", 0
		return t, nil
	}
	ks, err := s.Keys(ctx, []int{ordinal})
	if err != nil {
		return nil, err
	}
	c, err := gate.Census(ctx)
	if err != nil {
		return nil, err
	}
	v := c.Get(ordinal)
	t := transition.Start(v1alpha1.TransitionRotate, c.Height, c.Units.Each[ordinal])
	t.FromKey, t.ToKey, t.RemoteSigner = cmp.Or(v.Retired, v.Identity.Address), key, ks[ordinal].Remote
	if blocks := transition.MayMiss(ctx, s, v); blocks >= 0 && !t.RemoteSigner && c.Alive(v.Identity.Address) {
		t.JailHeight = c.Height + blocks
	}
	return t, nil
}
