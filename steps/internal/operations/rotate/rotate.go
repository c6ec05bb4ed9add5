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

// rotation executes the key rotations of one run. Each rotation is recorded in the ValidatorNetwork's status as a
// transition of the kind Rotate, so that a later run can finish it.
type rotation struct {
	*restart.Runner
	session *step.Session
}

// Run changes the key on the chain, according to the plan that the plan step has recorded in the status.
// lastBlockTimeout bounds the wait for the last block that the old key signs.
func Run(ctx context.Context, s *step.Session, timeouts readiness.Timeouts, lastBlockTimeout step.WaitLimit) (step.Result, error) {
	recorded, err := plan.FromStatus(s.Network.Status.LastOperation)
	if err != nil {
		return step.Result{}, err
	}
	if recorded.NewKeyAddress == "" {
		return step.Result{Message: "the plan has no key to rotate"}, nil
	}
	ordinal := recorded.SubjectOrdinal(s.Layout)
	rot := &rotation{Runner: restart.New(s, timeouts), session: s}
	// With offline signing, the user signs the transaction outside the cluster. The first run only prepares the
	// transaction, and ends with an error that asks for the signature. No rotation is recorded yet, because the
	// validator keeps its old key until the user supplies the signed transaction.
	if s.Network.Spec.Keys.Offline && s.Common.SignedTx.Validator == "" && network.TransitionOf(s.Network, ordinal) == nil {
		if _, err := sendRotationTx(ctx, s, ordinal); err != nil {
			return step.Result{}, err
		}
	}
	planned, err := planTransition(ctx, s, rot.Runner, ordinal, recorded.NewKeyAddress)
	if err == nil {
		err = rot.BeginTransitions(ctx, map[int]*v1alpha1.Transition{ordinal: planned})
	}
	if err != nil {
		return step.Result{}, err
	}
	msg, err := rot.changeOnChain(ctx, ordinal, lastBlockTimeout)
	if err == nil && network.TransitionOf(s.Network, ordinal) == nil {
		err = fault.New(fault.Refused, "the Secret of %s changed during the run, so its key was not rotated", s.Layout.DisplayName(ordinal)).
			WithAdvice("%s, then run: %s", remedy.FixNode.WithText("check the Secret"), remedy.Rotate(s.Layout.Name(ordinal)))
	}
	return step.Result{Message: msg, Outputs: map[string]string{"key": recorded.NewKeyAddress}}, err
}

// planTransition returns the status record of the rotation. It reuses the record that an earlier run has left for the
// same key.
func planTransition(ctx context.Context, s *step.Session, runner *restart.Runner, ordinal int, newAddress string) (*v1alpha1.Transition, error) {
	if planned := network.TransitionOf(s.Network, ordinal); planned != nil && planned.Kind == v1alpha1.TransitionRotate && planned.ToKey == newAddress {
		if planned.Stalled != "" { // the rotation had stopped to wait for the user, so its jail deadline is out of date
			planned.Stalled, planned.JailHeight = "", 0
		}
		return planned, nil
	}
	keysByOrdinal, err := s.ReadKeys(ctx, []int{ordinal})
	if err != nil {
		return nil, err
	}
	observed, err := runner.TakeCensus(ctx)
	if err != nil {
		return nil, err
	}
	validator := observed.Get(ordinal)
	planned := gate.NewTransition(v1alpha1.TransitionRotate, observed.Height, observed.NodeStates.ByOrdinal[ordinal])
	planned.FromKey = cmp.Or(validator.PreviousAddress, validator.Identity.Address)
	planned.ToKey = newAddress
	planned.RemoteSigner = keysByOrdinal[ordinal].HasRemoteSigner
	blocksUntilJailed, err := gate.JailBudget(ctx, s, observed, validator)
	if err != nil {
		return nil, err
	}
	if blocksUntilJailed >= 0 && !planned.RemoteSigner && observed.OutageWouldCostSignatures(*validator) {
		planned.JailHeight = observed.Height + blocksUntilJailed
	}
	return planned, nil
}
