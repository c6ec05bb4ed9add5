package cosmos

import (
	"context"
	"fmt"
	"math/big"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// plan is what an effect decided to do, after it read the state.
type plan struct {
	action string // names the messages; empty when there is nothing to do
	detail string
	msgs   []message
	spends *big.Int // what the messages take from the account, without the fee
	// transfers is spends for messages that may move any denomination.
	transfers coins
	// sequence, if set, is the account's in the state that was read. The chain would execute these messages twice,
	// so they are signed with no other sequence.
	sequence *uint64
}

func already(format string, args ...any) plan {
	return plan{detail: fmt.Sprintf(format, args...), spends: new(big.Int)}
}

// planStake decides how a validator gets its stake.
func (a *Adapter) planStake(ctx context.Context, e chain.Endpoint, op operator, r chain.StakeRequest, amount *big.Int) (plan, error) {
	f, err := a.read(ctx, e, op.identity())
	if err != nil {
		return plan{}, err
	}
	if err := a.sameDenom(f.params); err != nil {
		return plan{}, err
	}
	switch {
	case f.signing.tombstoned:
		return plan{}, tombstoned(op)
	case f.foreign(op.identity()):
		return plan{}, foreign(op)
	case f.record == nil:
		return a.planCreate(ctx, e, f, op, r, amount)
	case f.record.jailed && !f.left():
		return plan{}, fault.New(fault.Refused, "validator %s is jailed for misbehavior or downtime, not unstaked, and still has %s%s staked",
			op.valoper, f.own, a.denom).
			Hint("%s, then unjail the validator", remedy.FixNode.As("fix the cause"))
	case !f.record.jailed && a.power(f.record.tokens) > 0:
		return already("validator %s already has %s%s staked", op.valoper, f.record.tokens, a.denom), nil
	}

	if err := a.underWay(ctx, e, f, op); err != nil {
		return plan{}, err
	}
	total := new(big.Int).Add(f.own, amount)
	if total.Cmp(f.record.minSelf) < 0 {
		return plan{}, fault.New(fault.Config, "%s%s is less than the validator's minimum self-delegation of %s%s",
			amount, a.denom, f.record.minSelf, a.denom)
	}
	if err := a.afford(ctx, e, f, op, amount); err != nil {
		return plan{}, err
	}
	if err := a.place(ctx, e, f, entrant{operator: op, tokens: new(big.Int).Add(f.record.tokens, amount), displace: r.Displace}); err != nil {
		return plan{}, err
	}
	p := plan{
		action: "MsgDelegate", msgs: []message{a.msgDelegate(op, amount)}, spends: amount,
		detail: fmt.Sprintf("staked %s%s again for validator %s", amount, a.denom, op.valoper),
	}
	if f.record.jailed {
		// Undelegating everything put it out; nothing but this puts it back.
		if err := a.awaitRelease(ctx, f, op); err != nil {
			return plan{}, err
		}
		p.action, p.msgs = "MsgDelegate+MsgUnjail", append(p.msgs, msgUnjail(op))
	}
	return p, nil
}

func (a *Adapter) planCreate(ctx context.Context, e chain.Endpoint, f facts, op operator, r chain.StakeRequest, amount *big.Int) (plan, error) {
	if amount.Cmp(a.minSelf) < 0 {
		return plan{}, fault.New(fault.Config, "stake of %s%s is less than the chain option minSelfDelegation %s", amount, a.denom, a.minSelf)
	}
	described, err := a.withProfile(r.Moniker, r.Profile, f.params)
	if err != nil {
		return plan{}, err
	}
	if err := a.underWay(ctx, e, f, op); err != nil {
		return plan{}, err
	}
	if err := a.afford(ctx, e, f, op, amount); err != nil {
		return plan{}, err
	}
	if err := a.place(ctx, e, f, entrant{operator: op, tokens: amount, displace: r.Displace}); err != nil {
		return plan{}, err
	}
	return plan{
		action: "MsgCreateValidator", msgs: []message{described.msgCreateValidator(op, r.Moniker, amount)}, spends: amount,
		detail: fmt.Sprintf("created validator %s with %s%s", op.valoper, amount, a.denom),
	}, nil
}

func tombstoned(op operator) error {
	return fault.New(fault.Refused, "consensus key %s is tombstoned: the key signed two blocks at the same height and can never rejoin the set",
		op.address).
		Hint("give the validator a new consensus key and a new operator key")
}

func foreign(op operator) error {
	return fault.New(fault.Refused, "operator %s runs a validator whose consensus key is not %s", op.valoper, op.address).
		Hint("check that the consensus key and the operator key in the Secret belong to the same validator")
}

func (a *Adapter) sameDenom(p params) error {
	if p.denom != a.denom {
		return fault.New(fault.Config, "the bond denomination of chain %s is %q, but the chain option denom is %q", a.ChainID(), p.denom, a.denom)
	}
	return nil
}

// afford checks the account's funds, without a fee.
func (a *Adapter) afford(ctx context.Context, e chain.Endpoint, f facts, op operator, amount *big.Int) error {
	has, err := a.balance(ctx, e, op.account, a.denom, f.height)
	if err != nil {
		return err
	}
	return a.enough(ctx, e, op, has, amount, new(big.Int))
}

func (a *Adapter) enough(ctx context.Context, e chain.Endpoint, op operator, has, amount, fee *big.Int) error {
	if total := new(big.Int).Add(amount, fee); has.Cmp(total) < 0 {
		return a.poor(ctx, e, op, a.denom, has, total, fmt.Sprintf("the stake is %s%s and the fee is %s%s", amount, a.denom, fee, a.denom))
	}
	return nil
}

// planUnstake decides how a validator's own stake is withdrawn.
func (a *Adapter) planUnstake(ctx context.Context, e chain.Endpoint, op operator) (plan, error) {
	f, err := a.read(ctx, e, op.identity())
	if err != nil {
		return plan{}, err
	}
	switch {
	case f.record == nil:
		return already("validator %s has no stake", op.valoper), nil
	case f.own.Sign() == 0 && !f.record.jailed && a.power(f.record.tokens) > 0:
		return plan{}, fault.New(fault.Refused, "validator %s has no self-delegation left but stays active with %s%s from other delegators, "+
			"so undelegating cannot remove it from the set", op.valoper, f.record.tokens, a.denom).
			Hint("delegate %s%s to the validator from %s, "+
				"raise its minimum self-delegation to that amount (tx staking edit-validator --min-self-delegation), and rerun",
				a.powerReduction, a.denom, op.account)
	case f.own.Sign() == 0:
		return already("validator %s has no self-delegation left", op.valoper), nil
	case f.foreign(op.identity()):
		return plan{}, foreign(op)
	case !f.record.jailed && f.record.minSelf.Sign() == 0 && a.power(new(big.Int).Sub(f.record.tokens, f.own)) > 0:
		// The chain puts out whose own stake is below the minimum, and 0 isn't below 0.
		return plan{}, fault.New(fault.Refused, "undelegating %s%s from validator %s would lock the tokens without removing the "+
			"validator from the set: its minimum self-delegation is 0, and it has other delegators",
			f.own, a.denom, op.valoper).
			Hint("raise the minimum first (tx staking edit-validator --min-self-delegation 1), and rerun")
	case f.params.maxEntries > 0 && len(f.unbonding) >= f.params.maxEntries:
		return plan{}, refuseAnotherEntry(f, op)
	}
	if err := a.sameDenom(f.params); err != nil {
		return plan{}, err
	}
	if f.record.bonded() {
		if err := a.refuseLast(ctx, e, f, op); err != nil {
			return plan{}, err
		}
		if err := a.outlivesItsVotes(ctx, e, f, op); err != nil {
			return plan{}, err
		}
	}
	return plan{
		action: "MsgUndelegate", msgs: []message{a.msgUndelegate(op, f.own)}, spends: new(big.Int),
		detail: fmt.Sprintf("undelegated %s%s from validator %s; unbonding takes %s", f.own, a.denom, op.valoper, f.params.unbondingTime),
	}, nil
}

// refuseLast refuses the withdrawal of the only validator in the set.
func (a *Adapter) refuseLast(ctx context.Context, e chain.Endpoint, f facts, op operator) error {
	if a.previewing && len(a.places) > 0 { // the run stakes a successor first
		return nil
	}
	all, err := a.validators(ctx, e, f.height)
	other := func(v validator) bool { return v.operator != op.valoper && v.bonded() }
	if err != nil || slices.ContainsFunc(all, other) {
		return err
	}
	return fault.New(fault.Refused, "%s is the last validator in the set: removing it would halt chain %s permanently", op.valoper, a.ChainID())
}

// clockSkew is how far this machine's clock may be from the chain's.
const clockSkew = 2 * time.Second

// planUnjail decides how a jailed validator comes back.
func (a *Adapter) planUnjail(ctx context.Context, e chain.Endpoint, op operator, displace chain.Displace) (plan, error) {
	f, err := a.read(ctx, e, op.identity())
	if err != nil {
		return plan{}, err
	}
	switch {
	case f.signing.tombstoned:
		return plan{}, tombstoned(op)
	case f.record == nil || f.left():
		return plan{}, fault.New(fault.Refused, "validator %s is unstaked, not jailed", op.valoper).Hint("stake the validator instead")
	case f.foreign(op.identity()):
		return plan{}, foreign(op)
	case !f.record.jailed:
		return already("validator %s is not jailed", op.valoper), nil
	case f.own.Cmp(f.record.minSelf) < 0:
		return plan{}, fault.New(fault.Refused, "validator %s has a self-delegation of %s%s, less than its minimum self-delegation of %s%s",
			op.valoper, f.own, a.denom, f.record.minSelf, a.denom).
			Hint("delegate the difference from the operator account first")
	}
	if err := a.place(ctx, e, f, entrant{operator: op, tokens: f.record.tokens, displace: displace, mayWait: true}); err != nil {
		return plan{}, err
	}
	if err := a.awaitRelease(ctx, f, op); err != nil {
		return plan{}, err
	}
	return plan{
		action: "MsgUnjail", msgs: []message{msgUnjail(op)}, spends: new(big.Int),
		detail: fmt.Sprintf("unjailed validator %s", op.valoper),
	}, nil
}

// awaitRelease waits until a validator may leave jail, by the chain's clock. A
// long wait is left to the caller.
func (a *Adapter) awaitRelease(ctx context.Context, f facts, op operator) error {
	until := f.signing.jailedUntil
	left := until.Sub(f.now)
	if left <= 0 {
		return nil
	}
	if a.previewing && left <= a.jail {
		return errWouldWait
	}
	deadline, ok := ctx.Deadline()
	if left > a.jail || ok && time.Until(deadline) < left {
		refusal := fault.New(fault.Chain, "validator %s is jailed until %s, for another %s", op.valoper, until.Format(time.RFC3339), left.Round(time.Second)).
			Hint("rerun after that time")
		return &chain.Temporary{Err: refusal, Left: left - a.jail}
	}
	return a.AwaitBlock(ctx, chain.NoLimit, func(ctx context.Context, e chain.Endpoint) (bool, error) {
		n, err := a.Status(ctx, e)
		// A block on demand has the time at which it is made.
		return n.BlockTime.After(until) || a.OnDemand && time.Now().After(until.Add(clockSkew)), err
	})
}
