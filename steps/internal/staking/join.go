package staking

import (
	"context"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// Profile returns the moniker and the profile with which a validator is created.
func Profile(s *step.Session, ordinal int) (moniker string, profile chain.Profile) {
	moniker = s.Order.Name(ordinal)
	p := s.Network.Spec.Stake.Profile(moniker)
	if p.Moniker != "" {
		moniker = p.Moniker
	}
	return moniker, chain.Profile{
		Identity: p.Identity, Website: p.Website, SecurityContact: p.SecurityContact, Details: p.Details,
		CommissionRate: p.CommissionRate, CommissionMaxRate: p.CommissionMaxRate, CommissionMaxChangeRate: p.CommissionMaxChangeRate,
	}
}

// Request returns the request that stakes a validator. The caller sets its Origin.
func Request(s *step.Session, ordinal int, k keys.Validator, displace chain.Displace) chain.StakeRequest {
	r := chain.StakeRequest{Keys: k, Amount: s.Network.Spec.Stake.Amount, Displace: displace}
	r.Moniker, r.Profile = Profile(s, ordinal)
	return r
}

// Unjail sends a validator's unjail transaction. The caller has checked its node and the quorum.
func (x *Sender) Unjail(ctx context.Context, k keys.Validator, displace chain.Displace) (chain.Receipt, error) {
	return x.Transact(ctx, k, v1alpha1.TxUnjail, func(origin chain.Origin) (chain.Receipt, error) {
		return x.s.Adapter.Unjail(ctx, chain.UnstakeRequest{Keys: k, Origin: origin, Displace: displace})
	})
}

// NoteJoined records the receipt of a stake or unjail transaction in the validator's status entry. It is a value for
// Move.Note.
func NoteJoined(e *v1alpha1.RosterEntry, r chain.Receipt) {
	e.State = v1alpha1.BondState(chain.Bonded)
	if r.Sent {
		e.Tx, e.JoinedHeight, e.LeftHeight, e.Signing = r.Hash, r.Effective, 0, false
	}
}
