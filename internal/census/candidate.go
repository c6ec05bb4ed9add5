package census

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// isCandidate reports whether a validator has never had a stake in this network, according to status.roster, the
// recorded list of validators. If no entry has ever had a stake, the list is new or was lost, and the result is
// false.
func isCandidate(n *v1alpha1.ValidatorNetwork, ordinal int) bool {
	staked := func(e v1alpha1.RosterEntry) bool {
		changesKey := e.Transition != nil && transition.Of(e.Transition).ChangesKey // a pod without a stake is restarted too
		return e.JoinedHeight > 0 || changesKey || chain.Status(e.State).Staked()
	}
	own := func(e v1alpha1.RosterEntry) bool { return int(e.Ordinal) == ordinal && staked(e) }
	return slices.ContainsFunc(n.Status.Roster, staked) && !slices.ContainsFunc(n.Status.Roster, own)
}

// dropForeignRecord discards the staking record of a never-staked validator whose operator account has a stake
// under another consensus key. That stake belongs to a validator that runs elsewhere, which Rollcall would
// otherwise unstake.
func (v *Validator) dropForeignRecord(n *v1alpha1.ValidatorNetwork) {
	stakedWithOtherKey := v.Record.Foreign && v.Member == nil && v.Staked()
	if stakedWithOtherKey && isCandidate(n, v.Ordinal) && !control.Disabled("foreign-operator") {
		v.Record = chain.Record{Status: chain.Unstaked, Tokens: "0", Height: v.Record.Height, Operator: v.Record.Operator, Foreign: true}
	}
}

// OperatorStakedElsewhere reports whether the operator account of a never-staked validator already has a stake
// under another consensus key.
func (v Validator) OperatorStakedElsewhere() bool {
	return v.Record.Foreign && v.Record.Status == chain.Unstaked && v.Record.Address == ""
}
