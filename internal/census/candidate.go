package census

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/guardswitch"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// This file handles a candidate (a validator that this network has never staked) whose operator account already runs
// a validator somewhere else. Rollcall must not mistake that other validator's stake for its own.

// isCandidate reports whether a validator has never had a stake in this network, according to status.roster, the
// recorded list of validators.
//
// The result is false if the list shows no stake for any validator. Such a list is new or was lost, so it does not show
// which validators were staked before.
func isCandidate(vnet *v1alpha1.ValidatorNetwork, ordinal int) bool {
	wasStaked := func(e v1alpha1.RosterEntry) bool {
		// Transition is the entry's unfinished operation. A change of the consensus key implies a stake, whereas
		// another operation, such as a restart, does not.
		changesKey := e.Transition != nil && transition.TraitsOf(e.Transition).ChangesKey
		return e.JoinedHeight > 0 || changesKey || chain.Status(e.State).IsStaked()
	}
	isThisAndWasStaked := func(e v1alpha1.RosterEntry) bool { return int(e.Ordinal) == ordinal && wasStaked(e) }
	return slices.ContainsFunc(vnet.Status.Roster, wasStaked) && !slices.ContainsFunc(vnet.Status.Roster, isThisAndWasStaked)
}

// dropUnrelatedStakingRecord resets the staking record of a candidate to "unstaked" if its operator account has a stake
// under another consensus key (the record is marked Foreign). That stake belongs to a validator that runs elsewhere. If
// the record were kept, Rollcall would take the stake for the candidate's, and might later unstake it.
func (v *Validator) dropUnrelatedStakingRecord(vnet *v1alpha1.ValidatorNetwork) {
	stakedWithOtherKey := v.StakingRecord.Foreign && v.SetEntry == nil && v.IsStaked()
	if stakedWithOtherKey && isCandidate(vnet, v.Ordinal) && !guardswitch.DisabledByTest("foreign-operator") {
		v.StakingRecord = chain.StakingRecord{Status: chain.Unstaked, Tokens: "0",
			Height: v.StakingRecord.Height, Operator: v.StakingRecord.Operator, Foreign: true}
	}
}

// OperatorHasOtherStake reports whether the operator account of a never-staked validator already has a stake
// under another consensus key.
func (v Validator) OperatorHasOtherStake() bool {
	return v.StakingRecord.Foreign && v.StakingRecord.Status == chain.Unstaked && v.StakingRecord.Address == ""
}
