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

// plan is the transaction that a method such as Stake decided to send, after it read the chain's state.
type plan struct {
	action string // names of the messages; empty if no transaction is needed
	detail string // one line for the receipt
	msgs   []message
	spends *big.Int // tokens of the bond denomination that the messages take from the account, without the fee
	// transfers replaces spends for messages that may move any denomination.
	transfers coins
	// sequence, if set, is the account sequence in the state that was read, and the only one that may be signed.
	// It protects messages that the chain would execute a second time, such as MsgSend.
	sequence *uint64
}

func nothingToDo(format string, args ...any) plan {
	return plan{detail: fmt.Sprintf(format, args...), spends: new(big.Int)}
}

// planStake plans MsgCreateValidator for a new validator, or MsgDelegate for a validator that has withdrawn
// its stake.
func (a *Adapter) planStake(ctx context.Context, e chain.Endpoint, op operator, r chain.StakeRequest, amount *big.Int) (plan, error) {
	state, err := a.readState(ctx, e, op.identity())
	if err != nil {
		return plan{}, err
	}
	if err := a.checkBondDenom(state.params); err != nil {
		return plan{}, err
	}
	switch {
	case state.signing.tombstoned:
		return plan{}, refuseTombstoned(op)
	case state.hasOtherKey(op.identity()):
		return plan{}, refuseOtherKey(op)
	case state.record == nil:
		return a.planCreate(ctx, e, state, op, r, amount)
	case state.record.jailed && !state.leftVoluntarily():
		return plan{}, fault.New(fault.Refused, "validator %s is jailed for misbehavior or downtime, not unstaked, and still has %s%s staked",
			op.valoper, state.selfDelegation, a.denom).
			Hint("%s, then unjail the validator", remedy.FixNode.As("fix the cause"))
	case !state.record.jailed && a.power(state.record.tokens) > 0:
		return nothingToDo("validator %s already has %s%s staked", op.valoper, state.record.tokens, a.denom), nil
	}

	if err := a.refusePendingStake(ctx, e, state, op); err != nil {
		return plan{}, err
	}
	total := new(big.Int).Add(state.selfDelegation, amount)
	if total.Cmp(state.record.minSelf) < 0 {
		return plan{}, fault.New(fault.Config, "%s%s is less than the validator's minimum self-delegation of %s%s",
			amount, a.denom, state.record.minSelf, a.denom)
	}
	if err := a.checkBalance(ctx, e, state, op, amount); err != nil {
		return plan{}, err
	}
	tokens := new(big.Int).Add(state.record.tokens, amount)
	if err := a.reservePlace(ctx, e, state, entrant{operator: op, tokens: tokens, displace: r.Displace}); err != nil {
		return plan{}, err
	}
	p := plan{
		action: "MsgDelegate", msgs: []message{a.msgDelegate(op, amount)}, spends: amount,
		detail: fmt.Sprintf("staked %s%s again for validator %s", amount, a.denom, op.valoper),
	}
	if state.record.jailed {
		// x/staking jailed the validator when it withdrew its self-delegation. Only MsgUnjail reverses that.
		if err := a.awaitRelease(ctx, state, op); err != nil {
			return plan{}, err
		}
		p.action, p.msgs = "MsgDelegate+MsgUnjail", append(p.msgs, msgUnjail(op))
	}
	return p, nil
}

func (a *Adapter) planCreate(
	ctx context.Context, e chain.Endpoint, state validatorState, op operator, r chain.StakeRequest, amount *big.Int,
) (plan, error) {
	if amount.Cmp(a.minSelf) < 0 {
		return plan{}, fault.New(fault.Config, "stake of %s%s is less than the chain option minSelfDelegation %s",
			amount, a.denom, a.minSelf)
	}
	described, err := a.withProfile(r.Moniker, r.Profile, state.params)
	if err != nil {
		return plan{}, err
	}
	if err := a.refusePendingStake(ctx, e, state, op); err != nil {
		return plan{}, err
	}
	if err := a.checkBalance(ctx, e, state, op, amount); err != nil {
		return plan{}, err
	}
	if err := a.reservePlace(ctx, e, state, entrant{operator: op, tokens: amount, displace: r.Displace}); err != nil {
		return plan{}, err
	}
	return plan{
		action: "MsgCreateValidator", msgs: []message{described.msgCreateValidator(op, r.Moniker, amount)}, spends: amount,
		detail: fmt.Sprintf("created validator %s with %s%s", op.valoper, amount, a.denom),
	}, nil
}

func refuseTombstoned(op operator) error {
	return fault.New(fault.Refused, "consensus key %s is tombstoned: the key signed two blocks at the same height and can never rejoin the set",
		op.address).
		Hint("give the validator a new consensus key and a new operator key")
}

func refuseOtherKey(op operator) error {
	return fault.New(fault.Refused, "operator %s runs a validator whose consensus key is not %s", op.valoper, op.address).
		Hint("check that the consensus key and the operator key in the Secret belong to the same validator")
}

func (a *Adapter) checkBondDenom(p params) error {
	if p.denom != a.denom {
		return fault.New(fault.Config, "the bond denomination of chain %s is %q, but the chain option denom is %q",
			a.ChainID(), p.denom, a.denom)
	}
	return nil
}

// checkBalance checks that the account can pay the stake. The fee is not known yet.
func (a *Adapter) checkBalance(ctx context.Context, e chain.Endpoint, state validatorState, op operator, amount *big.Int) error {
	has, err := a.balance(ctx, e, op.account, a.denom, state.height)
	if err != nil {
		return err
	}
	return a.checkStakeAndFee(ctx, e, op, has, amount, new(big.Int))
}

func (a *Adapter) checkStakeAndFee(ctx context.Context, e chain.Endpoint, op operator, has, amount, fee *big.Int) error {
	if total := new(big.Int).Add(amount, fee); has.Cmp(total) < 0 {
		return a.insufficientFunds(ctx, e, op, a.denom, has, total,
			fmt.Sprintf("the stake is %s%s and the fee is %s%s", amount, a.denom, fee, a.denom))
	}
	return nil
}

// planUnstake plans the MsgUndelegate that withdraws a validator's whole self-delegation.
func (a *Adapter) planUnstake(ctx context.Context, e chain.Endpoint, op operator) (plan, error) {
	state, err := a.readState(ctx, e, op.identity())
	if err != nil {
		return plan{}, err
	}
	switch {
	case state.record == nil:
		return nothingToDo("validator %s has no stake", op.valoper), nil
	case state.selfDelegation.Sign() == 0 && !state.record.jailed && a.power(state.record.tokens) > 0:
		return plan{}, fault.New(fault.Refused, "validator %s has no self-delegation left but stays active with %s%s from other delegators, "+
			"so undelegating cannot remove it from the set", op.valoper, state.record.tokens, a.denom).
			Hint("delegate %s%s to the validator from %s, "+
				"raise its minimum self-delegation to that amount (tx staking edit-validator --min-self-delegation), and rerun",
				a.powerReduction, a.denom, op.account)
	case state.selfDelegation.Sign() == 0:
		return nothingToDo("validator %s has no self-delegation left", op.valoper), nil
	case state.hasOtherKey(op.identity()):
		return plan{}, refuseOtherKey(op)
	case !state.record.jailed && state.record.minSelf.Sign() == 0 &&
		a.power(new(big.Int).Sub(state.record.tokens, state.selfDelegation)) > 0:
		// x/staking jails a validator whose self-delegation is below its minimum, which never happens with a minimum of 0.
		return plan{}, fault.New(fault.Refused, "undelegating %s%s from validator %s would lock the tokens without removing the "+
			"validator from the set: its minimum self-delegation is 0, and it has other delegators",
			state.selfDelegation, a.denom, op.valoper).
			Hint("raise the minimum first (tx staking edit-validator --min-self-delegation 1), and rerun")
	case state.params.maxEntries > 0 && len(state.unbonding) >= state.params.maxEntries:
		return plan{}, refuseAnotherEntry(state, op)
	}
	if err := a.checkBondDenom(state.params); err != nil {
		return plan{}, err
	}
	if state.record.bonded() {
		if err := a.refuseLast(ctx, e, state, op); err != nil {
			return plan{}, err
		}
		if err := a.checkUnbondingTime(ctx, e, state, op); err != nil {
			return plan{}, err
		}
	}
	return plan{
		action: "MsgUndelegate", msgs: []message{a.msgUndelegate(op, state.selfDelegation)}, spends: new(big.Int),
		detail: fmt.Sprintf("undelegated %s%s from validator %s; unbonding takes %s",
			state.selfDelegation, a.denom, op.valoper, state.params.unbondingTime),
	}, nil
}

// refuseLast refuses the withdrawal of the only validator in the set.
func (a *Adapter) refuseLast(ctx context.Context, e chain.Endpoint, state validatorState, op operator) error {
	if a.previewing && len(a.places) > 0 { // in a preview, a reserved place means that another validator is staked first
		return nil
	}
	all, err := a.validators(ctx, e, state.height)
	other := func(v validator) bool { return v.operator != op.valoper && v.bonded() }
	if err != nil || slices.ContainsFunc(all, other) {
		return err
	}
	return fault.New(fault.Refused, "%s is the last validator in the set: removing it would halt chain %s permanently",
		op.valoper, a.ChainID())
}

// clockSkew is the assumed maximum difference between the local clock and the chain's clock.
const clockSkew = 2 * time.Second

// planUnjail plans the MsgUnjail of a jailed validator.
func (a *Adapter) planUnjail(ctx context.Context, e chain.Endpoint, op operator, displace chain.Displace) (plan, error) {
	state, err := a.readState(ctx, e, op.identity())
	if err != nil {
		return plan{}, err
	}
	switch {
	case state.signing.tombstoned:
		return plan{}, refuseTombstoned(op)
	case state.record == nil || state.leftVoluntarily():
		return plan{}, fault.New(fault.Refused, "validator %s is unstaked, not jailed", op.valoper).Hint("stake the validator instead")
	case state.hasOtherKey(op.identity()):
		return plan{}, refuseOtherKey(op)
	case !state.record.jailed:
		return nothingToDo("validator %s is not jailed", op.valoper), nil
	case state.selfDelegation.Cmp(state.record.minSelf) < 0:
		return plan{}, fault.New(fault.Refused, "validator %s has a self-delegation of %s%s, less than its minimum self-delegation of %s%s",
			op.valoper, state.selfDelegation, a.denom, state.record.minSelf, a.denom).
			Hint("delegate the difference from the operator account first")
	}
	released := entrant{operator: op, tokens: state.record.tokens, displace: displace, mayWait: true}
	if err := a.reservePlace(ctx, e, state, released); err != nil {
		return plan{}, err
	}
	if err := a.awaitRelease(ctx, state, op); err != nil {
		return plan{}, err
	}
	return plan{
		action: "MsgUnjail", msgs: []message{msgUnjail(op)}, spends: new(big.Int),
		detail: fmt.Sprintf("unjailed validator %s", op.valoper),
	}, nil
}

// awaitRelease waits until a validator's jail period has ended, by the chain's clock. It returns a
// chain.Temporary instead if the wait would exceed maxJailWait or the context's deadline.
func (a *Adapter) awaitRelease(ctx context.Context, state validatorState, op operator) error {
	until := state.signing.jailedUntil
	left := until.Sub(state.now)
	if left <= 0 {
		return nil
	}
	if a.previewing && left <= a.maxJailWait {
		return errWouldWait
	}
	deadline, ok := ctx.Deadline()
	if left > a.maxJailWait || ok && time.Until(deadline) < left {
		refusal := fault.New(fault.Chain, "validator %s is jailed until %s, for another %s",
			op.valoper, until.Format(time.RFC3339), left.Round(time.Second)).
			Hint("rerun after that time")
		return &chain.Temporary{Err: refusal, Left: left - a.maxJailWait}
	}
	return a.AwaitBlock(ctx, chain.NoLimit, func(ctx context.Context, e chain.Endpoint) (bool, error) {
		n, err := a.Status(ctx, e)
		// An idle chain's last block time does not advance. Its next block gets the current time, so use the local clock.
		return n.BlockTime.After(until) || a.OnDemand && time.Now().After(until.Add(clockSkew)), err
	})
}
