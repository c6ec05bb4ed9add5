package census

import (
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/control"
	"github.com/rollcall-dev/rollcall/internal/transition"
)

// isCandidate reports whether the roster shows that a validator has never had a stake in this network.
// A roster without any member was lost or is new, and shows nothing.
func isCandidate(n *v1alpha1.ValidatorNetwork, ordinal int) bool {
	staked := func(e v1alpha1.RosterEntry) bool {
		changesKey := e.Transition != nil && transition.Of(e.Transition).ChangesKey // a pod without a stake is restarted too
		return e.JoinedHeight > 0 || changesKey || chain.Status(e.State).Staked()
	}
	own := func(e v1alpha1.RosterEntry) bool { return int(e.Ordinal) == ordinal && staked(e) }
	return slices.ContainsFunc(n.Status.Roster, staked) && !slices.ContainsFunc(n.Status.Roster, own)
}

// disown drops the record of a candidate whose operator has a stake under another consensus key. That
// validator runs elsewhere, and this network would otherwise take it for its own and unstake it.
func (v *Validator) disown(n *v1alpha1.ValidatorNetwork) {
	if v.Record.Foreign && v.Member == nil && v.Staked() && isCandidate(n, v.Ordinal) && !control.Disabled("foreign-operator") {
		v.Record = chain.Record{Status: chain.Unstaked, Tokens: "0", Height: v.Record.Height, Operator: v.Record.Operator, Foreign: true}
	}
}

// OperatorStakedElsewhere reports whether a candidate's operator has a stake under another consensus key.
func (v Validator) OperatorStakedElsewhere() bool {
	return v.Record.Foreign && v.Record.Status == chain.Unstaked && v.Record.Address == ""
}
