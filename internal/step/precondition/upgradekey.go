package precondition

import (
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// A chain upgrade replaces every validator's pod, and each new pod loads the key in its Secret. This file checks
// beforehand that the Secret still has the key that the validator signs with.

// CheckKeyForUpgrade returns an error if a bonded validator's Secret is missing or damaged, or has been prepared for a
// key rotation or a move to another signer. It skips a validator whose pod is already being restarted.
func CheckKeyForUpgrade(ctx context.Context, s *step.Session, ordinal int) error {
	entry := network.RosterEntryOf(s.Network, ordinal)
	if entry == nil || entry.Transition != nil || chain.Status(entry.State) != chain.Bonded {
		return nil
	}
	return CheckStakedKeyForUpgrade(ctx, s, ordinal)
}

// CheckStakedKeyForUpgrade is like CheckKeyForUpgrade, but checks any validator with a stake, even if its pod is being
// restarted.
func CheckStakedKeyForUpgrade(ctx context.Context, s *step.Session, ordinal int) error {
	entry := network.RosterEntryOf(s.Network, ordinal)
	if entry == nil || !chain.Status(entry.State).IsEligible() {
		return nil
	}
	keysByOrdinal, err := s.ReadKeys(ctx, []int{ordinal})
	switch {
	case apierrors.IsForbidden(err):
		return nil // Rollcall does not need the Secret for an upgrade, and the kubelet has its own permission to read it
	case fault.HasCode(err, fault.Config):
		return fault.New(fault.Refused, "%s would not sign after the upgrade's restart", s.Layout.DisplayName(ordinal)).Wrap(err)
	case err != nil:
		return err
	}
	identity, err := s.Adapter.Identity(keysByOrdinal[ordinal])
	if err != nil || identity.Address == entry.Address && keysByOrdinal[ordinal].HasRemoteSigner == entry.RemoteSigner {
		return err
	}
	if identity.Address == entry.Address && entry.RemoteSigner {
		return remoteSignerKeyInSecretError(s.Layout.DisplayName(ordinal))
	}
	return fault.New(fault.Refused, "the Secret of %s differs from the key that it signs with, so it would not sign after the upgrade's restart",
		s.Layout.DisplayName(ordinal)).
		WithAdvice("%s, or first run %s or %s", remedy.RestoreKey.WithText("restore the staked key in the Secret"),
			remedy.Handover(s.Layout.Name(ordinal)),
			remedy.Rotate(s.Layout.Name(ordinal)))
}
