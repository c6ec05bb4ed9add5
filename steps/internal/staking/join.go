package staking

import (
	"context"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// MonikerAndProfile returns the moniker and the profile with which a validator is created.
func MonikerAndProfile(session *step.Session, ordinal int) (moniker string, profile chain.ValidatorProfile) {
	moniker = session.Layout.Name(ordinal)
	configured := session.Network.Spec.Stake.Profile(moniker)
	if configured.Moniker != "" {
		moniker = configured.Moniker
	}
	return moniker, chain.ValidatorProfile{
		Identity: configured.Identity, Website: configured.Website, SecurityContact: configured.SecurityContact, Details: configured.Details,
		CommissionRate: configured.CommissionRate, CommissionMaxRate: configured.CommissionMaxRate, CommissionMaxChangeRate: configured.CommissionMaxChangeRate,
	}
}

// NewStakeRequest returns the request that stakes a validator. displace decides which validators it may push out of a
// full active set. The caller sets the request's Origin.
func NewStakeRequest(session *step.Session, ordinal int, validatorKeys keys.Validator, displace chain.DisplacementCheck) chain.StakeRequest {
	request := chain.StakeRequest{Keys: validatorKeys, Amount: session.Network.Spec.Stake.Amount, Displace: displace}
	request.Moniker, request.Profile = MonikerAndProfile(session, ordinal)
	return request
}

// Unjail sends a validator's unjail transaction. The caller must have checked that the validator's node is synced, and
// that the chain keeps its quorum.
func (sender *Sender) Unjail(ctx context.Context, validatorKeys keys.Validator, displace chain.DisplacementCheck) (chain.Receipt, error) {
	return sender.Transact(ctx, validatorKeys, v1alpha1.TxUnjail, func(origin chain.Origin) (chain.Receipt, error) {
		return sender.session.Adapter.Unjail(ctx, chain.OperatorRequest{Keys: validatorKeys, Origin: origin, Displace: displace})
	})
}

// RecordJoin records the receipt of a stake or unjail transaction in the validator's entry in the ValidatorNetwork's
// status. Pass it as BatchAction.RecordReceipt.
func RecordJoin(entry *v1alpha1.RosterEntry, receipt chain.Receipt) {
	entry.State = v1alpha1.BondState(chain.Bonded)
	if receipt.Sent {
		entry.Tx, entry.JoinedHeight, entry.LeftHeight, entry.Signing = receipt.Hash, receipt.Effective, 0, false
		entry.ChangeRequested = false
	}
}
