package chainmodel

import (
	"slices"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// This file models a chain whose application sets the validators.

// Appoint replaces or adds a validator's record, as the chain's authority does.
func (c *Chain) Appoint(v Validator) {
	others := slices.DeleteFunc(slices.Clone(c.Validators()), func(other Validator) bool { return other.Operator == v.Operator })
	c.head().validators = slices.Concat(others, []Validator{v})
}

// hideStake leaves of an answer about a key what the consensus set shows, if the chain is Stakeless.
func (c *Chain) hideStake(app *block, key string, a *Answer) {
	if !c.Stakeless {
		return
	}
	a.MayMiss, a.Record = -1, chain.StakingRecord{Status: chain.Unstaked, Tokens: "0", Height: app.Height, Stakeless: true}
	if m, found := c.Set(app.Height + 1).Find(key); found {
		a.Record.Status, a.Record.Power, a.Record.Address = chain.Bonded, m.Power, key
	}
}
