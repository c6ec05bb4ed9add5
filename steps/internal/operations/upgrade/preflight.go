package upgrade

import (
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// preflight checks what would make an upgrade fail at its height: the permission to delete every
// pod, and Secrets with which a restarted validator would not sign.
func preflight(ctx context.Context, s *step.Session, u *workload.Units) error {
	for _, o := range Scope(ctx, s, u) {
		if pod := u.Each[o].Pod; pod != nil {
			if err := s.Workload.MayRestart(ctx, pod); err != nil {
				return err
			}
		}
		if s.Order.SharesSigner(o) {
			if err := gate.RefuseSecondSigner(ctx, s, o); err != nil {
				return err
			}
		}
		if err := checkSecret(ctx, s, o); err != nil {
			return err
		}
	}
	return workload.MayStartHeldBack(ctx, s.Clients, u)
}

// checkSecret refuses a bonded validator's Secret that is missing, damaged, or prepared for a handover
// or a rotation.
func checkSecret(ctx context.Context, s *step.Session, ordinal int) error {
	e := network.Entry(s.Network, ordinal)
	if e == nil || e.Transition != nil || chain.Status(e.State) != chain.Bonded {
		return nil
	}
	ks, err := s.Keys(ctx, []int{ordinal})
	switch {
	case apierrors.IsForbidden(err):
		return nil // an upgrade needs no Secret, and the kubelet may be able to read it
	case fault.Is(err, fault.Config):
		return fault.New(fault.Refused, "%s would not sign after the upgrade's restart: %w", s.Order.Title(ordinal), err)
	case err != nil:
		return err
	}
	id, err := s.Adapter.Identity(ks[ordinal])
	if err != nil || id.Address == e.Address && ks[ordinal].Remote == e.RemoteSigner {
		return err
	}
	return fault.New(fault.Refused, "the Secret of %s differs from the key that it signs with, so it would not sign after the upgrade's restart", s.Order.Title(ordinal)).
		Hint("restore the staked key in the Secret, or first run kubectl rollcall handover or rotate for %s", s.Order.Name(ordinal))
}

// holdsSignersKey reports whether a validator's new pod would be a second signer. Unknown counts as yes.
func holdsSignersKey(ctx context.Context, s *step.Session, ordinal int) bool {
	return gate.RefuseSecondSigner(ctx, s, ordinal) != nil
}
