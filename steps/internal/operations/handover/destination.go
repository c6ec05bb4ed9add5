package handover

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/plan"
	"github.com/rollcall-dev/rollcall/internal/plan/rollout"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
	"github.com/rollcall-dev/rollcall/steps/internal/upgradeguard"
)

// This file checks the destination before a validator moves to another of the network's Kubernetes clusters. The user
// has already installed a second chain node there, which must be synced but must not have the validator's private key.

// checkDestination returns an error if the new chain node could not take over immediately, or could sign before the
// node in the source cluster has stopped. sourceState is the observed state of the pods and the chain, in which the
// validator is represented by its node in the source cluster. move is the status record that describes the move.
func checkDestination(ctx context.Context, s *step.Session, sourceState *census.Census, ordinal int, move *v1alpha1.Transition) error {
	if guardswitch.DisabledByTest("move-destination") {
		return nil
	}
	destination, err := sessionInCluster(s, ordinal, move.ToCluster)
	if err != nil {
		return err
	}
	destinationState, err := destination.TakeCensus(ctx, census.Options{DesiredValidators: s.DesiredValidators, ChangingNodes: []int{ordinal}})
	if err != nil {
		return err
	}
	if err := checkDestinationNode(ctx, destination, destinationState, ordinal, move); err != nil {
		return fmt.Errorf("cluster %s: %w", move.ToCluster, err)
	}
	if err := upgradeguard.CheckKeyRestart(ctx, destination, destinationState, ordinal); err != nil {
		return err
	}
	if s.Network.Spec.Safety.Survive == v1alpha1.DomainZone {
		s.ReadZones(ctx, sourceState)
		destination.ReadZones(ctx, destinationState)
	}
	if err := plan.CheckMovePlacement(s.Network, sourceState, destinationState); err != nil || !s.HasRunPermissions() {
		return err
	}
	return destination.Workload.DryRunRestart(ctx, destinationState.Get(ordinal).Pod)
}

// checkDestinationNode checks a validator's Secret and chain node in the destination cluster. The session s must
// already look for the validator in that cluster.
func checkDestinationNode(ctx context.Context, s *step.Session, observed *census.Census, ordinal int, move *v1alpha1.Transition) error {
	keysByOrdinal, err := s.ReadKeys(ctx, []int{ordinal})
	if err != nil {
		return err
	}
	secretKeys, validator := keysByOrdinal[ordinal], *observed.Get(ordinal)
	id, err := s.Adapter.Identity(secretKeys)
	if err != nil {
		return err
	}
	if err := checkDestinationKeys(observed, validator, secretKeys, id, move.RemoteSigner); err != nil {
		return err
	}
	if runsWithKey(&validator, move.ToKey) {
		if err := checkNodeHasNoPrivateKey(ctx, s, validator, move.RemoteSigner); err != nil {
			return err
		}
	}
	// Judge the node by the key in the destination's Secret, which may be a temporary key.
	validator.Identity.Address = id.Address
	// An upgrade changes only the chain nodes in status.roster. The new node is not listed there yet, so it might have
	// missed an upgrade.
	if missedUpgrade := rollout.UpgradeThatOutdatesPod(s.Network, observed.NodeStates.ByOrdinal[ordinal]); missedUpgrade != nil {
		return fault.New(fault.Refused, "the new node of %s has the binary from before upgrade %q", observed.DisplayName(ordinal), missedUpgrade.Name).
			WithAdvice("give its StatefulSet the upgraded pod template, delete its pod, and once it is synced, run: %s",
				moveCommand(s, ordinal, move.ToCluster))
	}
	if synced, reason := observed.IsSynced(&validator); !synced || !workload.IsReady(validator.Pod) {
		if err := checkNotFenced(ctx, s, ordinal); err != nil {
			return err
		}
		advice := "wait until it is synced and ready, then run: "
		if move.RemoteSigner {
			advice = "connect the signer to both nodes, " + advice
		}
		return fault.New(fault.Refused, "the new node of %s %s", observed.DisplayName(ordinal), cmp.Or(reason, "is not ready")).
			WithAdvice("%s%s", advice, moveCommand(s, ordinal, move.ToCluster))
	}
	return nil
}

// checkNodeHasNoPrivateKey is called for a new chain node that reports the validator's consensus address. That is
// acceptable only if the node gets its signatures from a remote signer, and has not loaded the private key itself.
func checkNodeHasNoPrivateKey(ctx context.Context, s *step.Session, validator census.Validator, usesRemoteSigner bool) error {
	keyState, displayName := gate.KeyLoaded, s.Layout.DisplayName(validator.Ordinal)
	if usesRemoteSigner {
		keyState = gate.ReadKeyState(ctx, s, validator.Pod)
	}
	switch keyState {
	case gate.KeyLoaded:
		return fault.New(fault.Refused, "the new node of %s already runs with the private key, and can double-sign", displayName).
			WithAdvice("delete its pod now, and remove any copy of the key from its volume")
	case gate.KeyReportLost:
		return fault.New(fault.Refused, "the rotated log of the new node of %s does not show whether it has the private key", displayName).
			WithAdvice("delete its pod, and %s", remedy.RunCommandAgain)
	}
	return nil
}

// checkDestinationKeys checks the keys in the validator's Secret in the destination cluster. id is the public identity
// of those keys. With a remote signer, the Secret must hold only the validator's public key. Otherwise it must hold a
// temporary private key that no validator uses.
func checkDestinationKeys(
	observed *census.Census, validator census.Validator, secretKeys keys.Validator, id chain.Identity, usesRemoteSigner bool,
) error {
	_, inUse := observed.ConsensusSet.Find(id.Address)
	inUse = inUse || slices.ContainsFunc(observed.Validators, func(other census.Validator) bool { return other.Identity.Address == id.Address })
	switch displayName := observed.DisplayName(validator.Ordinal); {
	case usesRemoteSigner && (!secretKeys.HasRemoteSigner || id.Address != validator.Identity.Address):
		return fault.New(fault.Config, "%s must hold only the public key of %s, which has a remote signer", secretKeys.Source, displayName).
			WithAdvice("copy the source's Secret, and delete the new pod")
	case !usesRemoteSigner && (secretKeys.HasRemoteSigner || inUse):
		return fault.New(fault.Config, "%s must hold a temporary consensus key until the source has released the key of %s", secretKeys.Source, displayName).
			WithAdvice("put a new private key into the Secret, and delete the new pod")
	case id.Operator != "" && id.Operator != validator.Identity.Operator:
		return fault.New(fault.Config, "%s holds the key of operator %s, but %s belongs to %s",
			secretKeys.Source, id.Operator, displayName, validator.Identity.Operator).
			WithAdvice("copy the operator key from the source's Secret")
	}
	return nil
}
