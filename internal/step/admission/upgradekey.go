package admission

import (
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// RefuseUpgradeKey refuses a bonded validator's Secret that is missing, damaged, or prepared for a handover
// or a rotation.
func RefuseUpgradeKey(ctx context.Context, s *step.Session, ordinal int) error {
	entry := network.Entry(s.Network, ordinal)
	if entry == nil || entry.Transition != nil || chain.Status(entry.State) != chain.Bonded {
		return nil
	}
	return CompareUpgradeKey(ctx, s, ordinal)
}

// CompareUpgradeKey is RefuseUpgradeKey for any validator with a stake, regardless of a pending transition.
func CompareUpgradeKey(ctx context.Context, s *step.Session, ordinal int) error {
	entry := network.Entry(s.Network, ordinal)
	if entry == nil || !chain.Status(entry.State).Eligible() {
		return nil
	}
	ks, err := s.Keys(ctx, []int{ordinal})
	switch {
	case apierrors.IsForbidden(err):
		return nil // an upgrade needs no Secret, and the kubelet may be able to read it
	case fault.Is(err, fault.Config):
		return fault.New(fault.Refused, "%s would not sign after the upgrade's restart", s.Order.Title(ordinal)).Wrap(err)
	case err != nil:
		return err
	}
	id, err := s.Adapter.Identity(ks[ordinal])
	if err != nil || id.Address == entry.Address && ks[ordinal].Remote == entry.RemoteSigner {
		return err
	}
	return fault.New(fault.Refused, "the Secret of %s differs from the key that it signs with, so it would not sign after the upgrade's restart", s.Order.Title(ordinal)).
		Hint("%s, or first run %s or %s", remedy.RestoreKey.As("restore the staked key in the Secret"),
			remedy.Handover(s.Order.Name(ordinal)),
			remedy.Rotate(s.Order.Name(ordinal)))
}
