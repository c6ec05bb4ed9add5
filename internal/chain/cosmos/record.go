package cosmos

import (
	"context"
	"encoding/hex"
	"math/big"
	"slices"
	"time"

	"github.com/decred/dcrd/bech32"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// facts is everything about one validator at one height.
type facts struct {
	height    int64
	now       time.Time // time of the node's latest block, which may be a later one
	params    params
	record    *validator // nil: there is none
	own       *big.Int   // tokens of the operator's own delegation
	unbonding []withdrawal
	signing   signing
}

// withdrawal is a part of the operator's own stake that isn't free yet.
type withdrawal struct {
	height int64 // of the block with the transaction
	end    time.Time
	tokens *big.Int
}

// read collects the facts from one node.
func (a *Adapter) read(ctx context.Context, e chain.Endpoint, id chain.Identity) (facts, error) {
	f := facts{own: new(big.Int)}
	valcons, err := a.valcons(id.Address)
	if err != nil {
		return f, err
	}
	account, err := a.accountOf(id.Operator)
	if err != nil {
		return f, err
	}
	// The parameters come first, since their answer tells the height.
	if f.params, f.height, err = ask(ctx, a, e, pathParams, nil, 0, parseParams); err != nil {
		return f, err
	}
	self := message(nil).str(1, account).str(2, id.Operator)
	err = atOnce(
		func() error {
			n, err := a.Status(ctx, e)
			f.now = n.BlockTime
			return err
		},
		func() error {
			v, _, err := ask(ctx, a, e, pathValidator, message(nil).str(1, id.Operator), f.height, parseValidatorResponse)
			if err == nil {
				f.record = &v
			}
			return unlessNotFound(err)
		},
		func() error {
			own, _, err := ask(ctx, a, e, pathDelegation, self, f.height, parseDelegation)
			if err == nil {
				f.own = own
			}
			return unlessNotFound(err)
		},
		func() (err error) {
			f.unbonding, _, err = ask(ctx, a, e, pathUnbonding, self, f.height, parseUnbonding)
			return unlessNotFound(err)
		},
		func() (err error) {
			f.signing, _, err = ask(ctx, a, e, pathSigning, message(nil).str(1, valcons), f.height, parseSigning)
			if isUnknownPath(err) { // without x/slashing there is neither a jail time nor a tombstone
				return nil
			}
			return unlessNotFound(err)
		},
	)
	return f, err
}

func unlessNotFound(err error) error {
	if isNotFound(err) {
		return nil
	}
	return err
}

// valcons is a consensus address in the chain's own form.
func (s settings) valcons(address string) (string, error) {
	raw, err := hex.DecodeString(address)
	if err != nil || len(raw) != 20 {
		return "", fault.New(fault.Config, "%q is not a consensus address", address)
	}
	text, err := bech32.EncodeFromBase256(s.consPrefix, raw)
	if err != nil {
		return "", fault.New(fault.Config, "encode address with prefix %q", s.consPrefix).Wrap(err)
	}
	return text, nil
}

// accountOf is the account of an operator: the same bytes under another prefix.
func (s settings) accountOf(operator string) (string, error) {
	hrp, raw, err := bech32.DecodeToBase256(operator)
	if err != nil || hrp != s.valPrefix {
		return "", fault.New(fault.Config, "%q is not an operator address with prefix %s", operator, s.valPrefix)
	}
	text, err := bech32.EncodeFromBase256(s.prefix, raw)
	if err != nil {
		return "", fault.New(fault.Config, "encode address with prefix %q", s.prefix).Wrap(err)
	}
	return text, nil
}

// foreign reports whether the operator's record is for another consensus key.
func (f facts) foreign(id chain.Identity) bool {
	if f.record == nil {
		return false
	}
	return keys.Address(f.record.pubKey) != id.Address
}

// left reports whether the validator left voluntarily: it withdrew so much
// of its own stake that the chain put it out, which looks like being jailed. A
// part is left of the stake of one that was slashed below its minimum, too: that one has
// a time in jail, and its set was left at another height than that of a withdrawal.
func (f facts) left() bool {
	if f.record == nil || f.own.Cmp(f.record.minSelf) >= 0 {
		return false
	}
	if f.own.Sign() == 0 {
		return true
	}
	return slices.ContainsFunc(f.unbonding, func(w withdrawal) bool {
		return f.signing.jailedUntil.Unix() <= 0 || w.height == f.record.unbondingHeight
	})
}

// status follows the table of what records mean. A record that says bonded isn't
// proof of being in the set: a change is effective two blocks later.
func (f facts) status() chain.Status {
	switch {
	case f.signing.tombstoned:
		return chain.Tombstoned
	case f.record == nil || f.left():
		if len(f.unbonding) > 0 {
			return chain.Unstaking
		}
		return chain.Unstaked
	case f.record.jailed:
		return chain.Jailed
	case f.record.tokens.Sign() == 0:
		return chain.Unstaked
	case f.record.status == bondBonded:
		return chain.Bonded
	}
	return chain.Waiting
}

// Record implements chain.Adapter. All of it is of one height, from one node.
//
// Of a validator that isn't jailed its own record tells everything, in one
// question: the chain jails whoever withdraws so much that it is out, and never
// lets a tombstoned one go.
func (a *Adapter) Record(ctx context.Context, id chain.Identity) (chain.Record, error) {
	if _, err := a.valcons(id.Address); err != nil {
		return chain.Record{}, err
	}
	if a.stakeless {
		return a.RecordFromSet(ctx, id)
	}
	if id.Operator == "" {
		return a.recordOfKey(ctx, id)
	}
	if _, err := a.accountOf(id.Operator); err != nil {
		return chain.Record{}, err
	}
	var f facts
	err := a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		v, height, err := ask(ctx, a, e, pathValidator, message(nil).str(1, id.Operator), 0, parseValidatorResponse)
		if err == nil && !v.jailed {
			f = facts{height: height, record: &v, own: v.tokens}
			return nil
		}
		if unlessNotFound(err) != nil {
			return err
		}
		f, err = a.read(ctx, e, id)
		return err
	})
	if err != nil {
		return chain.Record{}, err
	}
	r := chain.Record{Status: f.status(), Tokens: "0", Height: f.height, Foreign: f.foreign(id)}
	if f.record != nil && len(f.record.pubKey) > 0 {
		r.Address = keys.Address(f.record.pubKey)
	}
	if f.record != nil {
		r.Operator, r.Tokens, r.Power = f.record.operator, f.record.tokens.String(), a.power(f.record.tokens)
	}
	if f.signing.jailedUntil.Unix() > 0 {
		r.JailedUntil = f.signing.jailedUntil
	}
	return r, nil
}

// recordOfKey is Record for an identity without an operator. x/staking has no query by consensus
// key, so all validators are listed.
func (a *Adapter) recordOfKey(ctx context.Context, id chain.Identity) (chain.Record, error) {
	var height int64
	err := a.Use(ctx, func(ctx context.Context, e chain.Endpoint) (err error) {
		if _, height, err = ask(ctx, a, e, pathParams, nil, 0, parseParams); err != nil {
			return err
		}
		all, err := a.validators(ctx, e, height)
		if i := indexOfKey(all, id.Address); i >= 0 {
			id.Operator = all[i].operator
		}
		return err
	})
	switch {
	case err != nil:
		return chain.Record{}, err
	case id.Operator == "":
		return chain.Record{Status: chain.Unstaked, Tokens: "0", Height: height}, nil
	}
	return a.Record(ctx, id)
}

// indexOfKey finds the record with a consensus address; -1 if there is none.
func indexOfKey(records []validator, address string) int {
	return slices.IndexFunc(records, func(r validator) bool { return len(r.pubKey) > 0 && keys.Address(r.pubKey) == address })
}
