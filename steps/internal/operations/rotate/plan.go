package rotate

import (
	"cmp"
	"context"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/internal/step/precondition"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/planning"
	"github.com/rollcall-dev/rollcall/steps/internal/upgradeguard"
)

// Plan checks and plans the rotation of one validator's consensus key. The user has already put the new key into the
// validator's Secret.
func Plan(ctx context.Context, s *step.Session) (step.Result, error) {
	if len(s.Common.Names) != 1 {
		return step.Result{}, fault.New(fault.Config, "a key rotation takes exactly one validator, not %d", len(s.Common.Names)).
			WithAdvice("name one validator")
	}
	rotator, ok := s.Adapter.(chain.KeyRotator)
	if !ok {
		return step.Result{}, fault.New(fault.Config, "adapter %s does not support consensus key rotation", s.Network.Spec.Chain.Adapter).
			WithAdvice("%s; to switch to a validator with new keys, use %s",
				remedy.RestoreKey.WithText("restore the old key in the Secret"), remedy.Replace("NAME"))
	}
	ordinal, _ := s.Layout.Ordinal(s.Common.Names[0]) // the name was validated when the session was set up
	keysByOrdinal, err := s.ReadKeys(ctx, []int{ordinal})
	if err != nil {
		return step.Result{}, err
	}
	newAddress := keys.Address(keysByOrdinal[ordinal].Consensus)
	if pending := network.TransitionOf(s.Network, ordinal); pending != nil && pending.Kind == v1alpha1.TransitionRotate {
		return continueRotation(ctx, s, ordinal, newAddress, pending)
	}
	observed, err := s.TakeCensus(ctx, census.Options{DesiredValidators: s.DesiredValidators})
	if err != nil {
		return step.Result{}, err
	}
	validator := observed.Get(ordinal)
	if validator != nil && validator.StakingRecord.Address == newAddress && runsWithKey(observed, validator, newAddress) {
		return nothingToRotate(ctx, s, observed, *validator)
	}
	if err := cmp.Or(plan.RequireActiveKey(observed, ordinal, newAddress), checkHasPod(s, observed, ordinal, newAddress)); err != nil {
		return step.Result{}, err
	}
	if err := upgradeguard.CheckKeyRestart(ctx, s, observed, ordinal); err != nil {
		return step.Result{}, err
	}
	// With a remote signer, another chain node must observe the new signatures. The validator's own node cannot confirm
	// the change: it keeps reporting the key that it had at startup, and does not start without its signer.
	if keysByOrdinal[ordinal].HasRemoteSigner {
		if err := observed.RequireOtherObserver(ordinal, observed.DisplayName(ordinal)+" signs with its new remote signer"); err != nil {
			return step.Result{}, err
		}
	}
	if err := rotator.PreflightRotate(ctx, chain.OperatorRequest{Keys: keysByOrdinal[ordinal]}); err != nil {
		return step.Result{}, err
	}
	// Find out how many blocks the validator may miss before it is jailed.
	blocksLeft, err := gate.JailBudget(ctx, s, observed, validator)
	if err != nil {
		return step.Result{}, err
	}
	restartPlan := plan.NewRollingRestart(s.Network, observed, s.DesiredValidators, roster.Ordinals{ordinal}, nil).WithoutTemplateChange()
	rotationPlan, err := plan.MakeRotation(s.Network, observed, restartPlan, newAddress, keysByOrdinal[ordinal].HasRemoteSigner, blocksLeft)
	if err != nil {
		return step.Result{}, err
	}
	return planning.PrintAndRecord(ctx, s, rotationPlan)
}

// checkHasPod returns an error if a new key would be registered for a validator whose StatefulSet was scaled down, so
// that it has no pod.
func checkHasPod(s *step.Session, observed *census.Census, ordinal int, newAddress string) error {
	validator := observed.Get(ordinal)
	if validator == nil || observed.NodeStates.ByOrdinal[ordinal].ExpectsPod || validator.StakingRecord.Address == newAddress {
		return nil
	}
	return fault.New(fault.Refused, "%s has no pod that could sign with the new key", observed.DisplayName(ordinal)).
		WithAdvice("%s, and rotate it after the validator has returned: %s",
			remedy.RestoreKey.WithText("restore the staked key"), remedy.Scale(len(s.DesiredValidators)))
}

// nothingToRotate ends a run whose validator already uses the key in its Secret. It fails if the Secret is prepared for
// a switch between a local key and a remote signer, or if the validator was jailed during an earlier attempt of the
// rotation.
func nothingToRotate(ctx context.Context, s *step.Session, observed *census.Census, validator census.Validator) (step.Result, error) {
	err := cmp.Or(
		precondition.CheckAndRecordKey(ctx, s, observed, validator, &v1alpha1.Transition{}),
		plan.RequireUnjailed(observed, validator.Ordinal, "is the one in its Secret"),
	)
	if err != nil {
		return step.Result{}, err
	}
	return planning.RecordEmptyPlan(ctx, s, observed.DisplayName(validator.Ordinal)+" already uses the key in its Secret; put a new key in the Secret first")
}

// runsWithKey reports whether a validator's node runs with the key that has the given address. If the node has not
// responded, the pod must be ready, and the key must have signed recently.
func runsWithKey(observed *census.Census, validator *census.Validator, address string) bool {
	if validator.Node != nil {
		return validator.Node.Address == address
	}
	return workload.IsReady(validator.Pod) && observed.SignedRecently(address)
}

// continueRotation plans the rest of a rotation that an earlier run has started. It does not query the chain: the
// validator may be down or jailed by now, and its node may be the network's only node.
func continueRotation(ctx context.Context, s *step.Session, ordinal int, newAddress string, pending *v1alpha1.Transition) (step.Result, error) {
	if newAddress != pending.ToKey {
		return step.Result{}, fault.New(fault.Refused, "the rotation of %s to key %s is unfinished, but its Secret holds %s",
			s.Layout.DisplayName(ordinal), pending.ToKey, newAddress).
			WithAdvice("%s, and %s", remedy.SupplyNewKey.WithText("put that key into the Secret"), remedy.RunAgain)
	}
	return planning.PrintAndRecord(ctx, s, &plan.Plan{
		Operation: operation.Rotate, DesiredCount: len(s.DesiredValidators), Replicas: len(s.DesiredValidators),
		Height: pending.Height, NewKeyAddress: newAddress,
		RollingRestart: &plan.RollingRestart{Ordinals: roster.Ordinals{ordinal}},
		Changes: []plan.Change{{Ordinal: ordinal, Pod: s.Layout.Name(ordinal), Address: pending.FromKey,
			State: string(network.RosterEntryOf(s.Network, ordinal).State), Action: "new key"}},
	})
}
