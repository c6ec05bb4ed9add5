// Package rotate is the step that changes a validator's consensus key on the chain.
//
// The step sends one transaction, for the key in the validator's Secret. It ends after the last
// block of the old key, when the pod may get the new key. It restarts no pod: the roll step does
// that, and verifies that the new key signs. The rotation is recorded in the roster before the
// transaction is sent, so that any later run can finish it. With spec.keys.offline, a run without
// a signed transaction only prepares it, and exits with code 8.
//
// With a remote signer, the step prints when the user must swap the signers, and ends when the
// new key signs. The chain ignores votes of the old key from then on. The step does not verify
// that the old signer is stopped.
package rotate

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/readiness"
	"github.com/rollcall-dev/rollcall/steps/internal/transition"
)

// Config of the step.
type Config struct {
	step.Common
	readiness.Patience
	RotateTimeout step.Limit `split_words:"true" default:"10 blocks, at least 1m" desc:"timeout for the last block of the old key"`
}

// Step is rotate.
var Step = step.New("rotate", "change a validator's consensus key on the chain", rotate, step.UnderLock("no key is rotated"))

func rotate(ctx context.Context, s *step.Session, c Config) (step.Result, error) {
	p, err := plan.Recorded(s.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	if p.Key == "" {
		return step.Result{Message: "the plan has no key to rotate"}, nil
	}
	o, gate := p.Subject(s.Order), transition.NewGate(s, c.Patience)
	// No transition is recorded yet: the validator signs with its old key until the signature arrives.
	if s.Network.Spec.Keys.Offline && s.Common.SignedTx.Validator == "" && network.Transition(s.Network, o) == nil {
		if _, err := transition.SendRotation(ctx, s, o); err != nil {
			return step.Result{}, err
		}
	}
	t, err := intend(ctx, s, gate, o, p.Key)
	if err == nil {
		err = gate.Begin(ctx, map[int]*v1alpha1.Transition{o: t})
	}
	if err != nil {
		return step.Result{}, err
	}
	msg, err := gate.RotateOnChain(ctx, o, c.RotateTimeout)
	if err == nil && network.Transition(s.Network, o) == nil {
		err = fault.New(fault.Refused, "the Secret of %s changed during the run, so its key was not rotated", s.Order.Title(o)).Hint("check the Secret, then run: kubectl rollcall rotate %s", s.Order.Name(o))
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
	blocks, err := transition.JailBudget(ctx, s, c, v)
	if err != nil {
		return nil, err
	}
	if blocks >= 0 && !t.RemoteSigner && c.Alive(v.Identity.Address) {
		t.JailHeight = c.Height + blocks
	}
	return t, nil
}
