package census

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file recognizes a stake or an unstake that was made outside Rollcall, for example with the chain's CLI.

// StakeDiffers reports whether a validator needs a stake or an unstake to be, or not to be, a member.
func StakeDiffers(status chain.Status, isMember bool) bool {
	if isMember {
		return status == chain.Unstaked || status == chain.Unstaking
	}
	return status.IsEligible()
}

// IsChangedManually reports whether a validator's stake differs from status.members, although no plan has requested a
// change. It is false if the drift policy undoes such changes.
func IsChangedManually(vnet *v1alpha1.ValidatorNetwork, layout roster.Layout, ordinal int, record chain.StakingRecord) bool {
	// Without recorded members, any validator may have been a member.
	members := vnet.Status.Members
	isMember := len(members) == 0 || slices.Contains(members, layout.Name(ordinal))
	if !StakeDiffers(record.Status, isMember) || record.Stakeless || vnet.Spec.Drift.RestoresStakes() || guardswitch.DisabledByTest("manual-stake") {
		return false
	}
	var entry v1alpha1.RosterEntry
	if i := slices.IndexFunc(vnet.Status.Roster, func(e v1alpha1.RosterEntry) bool { return int(e.Ordinal) == ordinal }); i >= 0 {
		entry = vnet.Status.Roster[i]
	}
	lastChange := max(entry.JoinedHeight, entry.LeftHeight)
	neverStaked := record.Status == chain.Unstaked && lastChange == 0
	predatesOwnTx := entry.Tx != "" && record.Height < lastChange // the record comes from a node that lags
	return !entry.ChangeRequested && !neverStaked && !predatesOwnTx
}
