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

// This file decides, from a validator's current state, which messages a stake, an unstake or an unjail needs, and
// rejects the changes that would fail or do harm.

// plannedTx is the transaction that a method such as Stake decided to send, after it read the chain's state.
type plannedTx struct {
	messageNames  string // names of the messages; empty if no transaction is needed
	detail        string // one line for the receipt
	msgs          []message
	bondDenomCost *big.Int // tokens of the bond denomination that the messages take from the account, without the fee
	// transfers is set instead of bondDenomCost if the messages can spend other denominations too, as MsgSend can.
	transfers coins
	// sequence, if set, is the account's sequence at the time of planning, and the transaction must be signed with it.
	// The chain then rejects the transaction if the account has sent another since. This protects messages such as
	// MsgSend, whose duplicates the chain would otherwise execute.
	sequence *uint64
}

// noTxNeeded returns a plan without a transaction. format and args explain why no transaction is needed.
func noTxNeeded(format string, args ...any) plannedTx {
	return plannedTx{detail: fmt.Sprintf(format, args...), bondDenomCost: new(big.Int)}
}

// planStake plans MsgCreateValidator for a new validator, or MsgDelegate for a validator that has withdrawn
// its stake.
func (a *Adapter) planStake(ctx context.Context, endpoint chain.Endpoint, op operator, request chain.StakeRequest, amount *big.Int) (plannedTx, error) {
	state, err := a.readValidatorState(ctx, endpoint, op.identity())
	if err != nil {
		return plannedTx{}, err
	}
	if err := a.checkBondDenom(state.params); err != nil {
		return plannedTx{}, err
	}
	switch {
	case state.signing.tombstoned:
		return plannedTx{}, tombstonedError(op)
	case state.hasOtherConsensusKey(op.identity()):
		return plannedTx{}, otherKeyError(op)
	case state.record == nil:
		return a.planCreate(ctx, endpoint, state, op, request, amount)
	case state.record.jailed && !state.leftVoluntarily():
		return plannedTx{}, fault.New(fault.Refused, "validator %s is jailed for misbehavior or downtime, not unstaked, and still has %s%s staked",
			op.valoper, state.selfDelegation, a.denom).
			WithAdvice("%s, then unjail the validator", remedy.FixNode.WithText("fix the cause"))
	case !state.record.jailed && a.tokensToPower(state.record.tokens) > 0:
		return noTxNeeded("validator %s already has %s%s staked", op.valoper, state.record.tokens, a.denom), nil
	}

	if err := a.requireNoPendingStake(ctx, endpoint, state, op); err != nil {
		return plannedTx{}, err
	}
	total := new(big.Int).Add(state.selfDelegation, amount)
	if total.Cmp(state.record.minSelfDelegation) < 0 {
		return plannedTx{}, fault.New(fault.Config, "%s%s is less than the validator's minimum self-delegation of %s%s",
			amount, a.denom, state.record.minSelfDelegation, a.denom)
	}
	if err := a.checkBalance(ctx, endpoint, state, op, amount); err != nil {
		return plannedTx{}, err
	}
	tokens := new(big.Int).Add(state.record.tokens, amount)
	if err := a.reserveSlot(ctx, endpoint, state, joiningValidator{operator: op, tokens: tokens, checkDisplacement: request.Displace}); err != nil {
		return plannedTx{}, err
	}
	txPlan := plannedTx{
		messageNames: "MsgDelegate", msgs: []message{a.msgDelegate(op, amount)}, bondDenomCost: amount,
		detail: fmt.Sprintf("staked %s%s again for validator %s", amount, a.denom, op.valoper),
	}
	if state.record.jailed {
		// x/staking jailed the validator when it withdrew its self-delegation. Only MsgUnjail reverses that.
		if err := a.awaitJailEnd(ctx, state, op); err != nil {
			return plannedTx{}, err
		}
		txPlan.messageNames, txPlan.msgs = "MsgDelegate+MsgUnjail", append(txPlan.msgs, msgUnjail(op))
	}
	return txPlan, nil
}

func (a *Adapter) planCreate(
	ctx context.Context, endpoint chain.Endpoint, state validatorState, op operator, request chain.StakeRequest, amount *big.Int,
) (plannedTx, error) {
	if amount.Cmp(a.minSelfDelegation) < 0 {
		return plannedTx{}, fault.New(fault.Config, "stake of %s%s is less than the chain option minSelfDelegation %s",
			amount, a.denom, a.minSelfDelegation)
	}
	withDescription, err := a.withProfile(request.Moniker, request.Profile, state.params)
	if err != nil {
		return plannedTx{}, err
	}
	if err := a.requireNoPendingStake(ctx, endpoint, state, op); err != nil {
		return plannedTx{}, err
	}
	if err := a.checkBalance(ctx, endpoint, state, op, amount); err != nil {
		return plannedTx{}, err
	}
	if err := a.reserveSlot(ctx, endpoint, state, joiningValidator{operator: op, tokens: amount, checkDisplacement: request.Displace}); err != nil {
		return plannedTx{}, err
	}
	return plannedTx{
		messageNames: "MsgCreateValidator", msgs: []message{withDescription.msgCreateValidator(op, request.Moniker, amount)}, bondDenomCost: amount,
		detail: fmt.Sprintf("created validator %s with %s%s", op.valoper, amount, a.denom),
	}, nil
}

func tombstonedError(op operator) error {
	return fault.New(fault.Refused, "consensus key %s is tombstoned: the key signed two blocks at the same height and can never rejoin the set",
		op.consensusAddress).
		WithAdvice("give the validator a new consensus key and a new operator key")
}

func otherKeyError(op operator) error {
	return fault.New(fault.Refused, "operator %s runs a validator whose consensus key is not %s", op.valoper, op.consensusAddress).
		WithAdvice("check that the consensus key and the operator key in the Secret belong to the same validator")
}

func (a *Adapter) checkBondDenom(stakingParams stakingModuleParams) error {
	if stakingParams.denom != a.denom {
		return fault.New(fault.Config, "the bond denomination of chain %s is %q, but the chain option denom is %q",
			a.ChainID(), stakingParams.denom, a.denom)
	}
	return nil
}

// checkBalance checks that the account can pay the stake. The fee is not known yet.
func (a *Adapter) checkBalance(ctx context.Context, endpoint chain.Endpoint, state validatorState, op operator, amount *big.Int) error {
	balance, err := a.queryBalance(ctx, endpoint, op.account, a.denom, state.height)
	if err != nil {
		return err
	}
	return a.checkStakeAndFee(ctx, endpoint, op, balance, amount, new(big.Int))
}

func (a *Adapter) checkStakeAndFee(ctx context.Context, endpoint chain.Endpoint, op operator, balance, amount, fee *big.Int) error {
	if total := new(big.Int).Add(amount, fee); balance.Cmp(total) < 0 {
		return a.insufficientFundsError(ctx, endpoint, op, a.denom, balance, total,
			fmt.Sprintf("the stake is %s%s and the fee is %s%s", amount, a.denom, fee, a.denom))
	}
	return nil
}

// planUnstake plans the MsgUndelegate that withdraws a validator's whole self-delegation.
func (a *Adapter) planUnstake(ctx context.Context, endpoint chain.Endpoint, op operator) (plannedTx, error) {
	state, err := a.readValidatorState(ctx, endpoint, op.identity())
	if err != nil {
		return plannedTx{}, err
	}
	switch {
	case state.record == nil:
		return noTxNeeded("validator %s has no stake", op.valoper), nil
	case state.selfDelegation.Sign() == 0 && !state.record.jailed && a.tokensToPower(state.record.tokens) > 0:
		return plannedTx{}, fault.New(fault.Refused, "validator %s has no self-delegation left but stays active with %s%s from other delegators, "+
			"so undelegating cannot remove it from the set", op.valoper, state.record.tokens, a.denom).
			WithAdvice("delegate %s%s to the validator from %s, "+
				"raise its minimum self-delegation to that amount (tx staking edit-validator --min-self-delegation), and rerun",
				a.powerReduction, a.denom, op.account)
	case state.selfDelegation.Sign() == 0:
		return noTxNeeded("validator %s has no self-delegation left", op.valoper), nil
	case state.hasOtherConsensusKey(op.identity()):
		return plannedTx{}, otherKeyError(op)
	case !state.record.jailed && state.record.minSelfDelegation.Sign() == 0 &&
		a.tokensToPower(new(big.Int).Sub(state.record.tokens, state.selfDelegation)) > 0:
		// x/staking jails a validator whose self-delegation is below its minimum, which never happens with a minimum of 0.
		return plannedTx{}, fault.New(fault.Refused, "undelegating %s%s from validator %s would lock the tokens without removing the "+
			"validator from the set: its minimum self-delegation is 0, and it has other delegators",
			state.selfDelegation, a.denom, op.valoper).
			WithAdvice("raise the minimum first (tx staking edit-validator --min-self-delegation 1), and rerun")
	case state.params.maxEntries > 0 && len(state.unbonding) >= state.params.maxEntries:
		return plannedTx{}, maxEntriesError(state, op)
	}
	if err := a.checkBondDenom(state.params); err != nil {
		return plannedTx{}, err
	}
	if state.record.isBonded() {
		if err := a.requireAnotherValidator(ctx, endpoint, state, op); err != nil {
			return plannedTx{}, err
		}
		if err := a.checkUnbondingTime(ctx, endpoint, state, op); err != nil {
			return plannedTx{}, err
		}
	}
	return plannedTx{
		messageNames: "MsgUndelegate", msgs: []message{a.msgUndelegate(op, state.selfDelegation)}, bondDenomCost: new(big.Int),
		detail: fmt.Sprintf("undelegated %s%s from validator %s; unbonding takes %s",
			state.selfDelegation, a.denom, op.valoper, state.params.unbondingTime),
	}, nil
}

// requireAnotherValidator returns an error if the operator's validator is the only validator in the set.
func (a *Adapter) requireAnotherValidator(ctx context.Context, endpoint chain.Endpoint, state validatorState, op operator) error {
	if a.previewing && len(a.reservedSlots) > 0 { // the previewed operation stakes another validator before it unstakes this validator
		return nil
	}
	validators, err := a.queryValidators(ctx, endpoint, state.height)
	isOtherBonded := func(v validator) bool { return v.operator != op.valoper && v.isBonded() }
	if err != nil || slices.ContainsFunc(validators, isOtherBonded) {
		return err
	}
	return fault.New(fault.Refused, "%s is the last validator in the set: removing it would halt chain %s permanently",
		op.valoper, a.ChainID())
}

// clockSkew is the assumed maximum difference between the local clock and the chain's clock.
const clockSkew = 2 * time.Second

// planUnjail plans the MsgUnjail of a jailed validator.
func (a *Adapter) planUnjail(ctx context.Context, endpoint chain.Endpoint, op operator, displace chain.DisplacementCheck) (plannedTx, error) {
	state, err := a.readValidatorState(ctx, endpoint, op.identity())
	if err != nil {
		return plannedTx{}, err
	}
	switch {
	case state.signing.tombstoned:
		return plannedTx{}, tombstonedError(op)
	case state.record == nil || state.leftVoluntarily():
		return plannedTx{}, fault.New(fault.Refused, "validator %s is unstaked, not jailed", op.valoper).WithAdvice("stake the validator instead")
	case state.hasOtherConsensusKey(op.identity()):
		return plannedTx{}, otherKeyError(op)
	case !state.record.jailed:
		return noTxNeeded("validator %s is not jailed", op.valoper), nil
	case state.selfDelegation.Cmp(state.record.minSelfDelegation) < 0:
		return plannedTx{}, fault.New(fault.Refused, "validator %s has a self-delegation of %s%s, less than its minimum self-delegation of %s%s",
			op.valoper, state.selfDelegation, a.denom, state.record.minSelfDelegation, a.denom).
			WithAdvice("delegate the difference from the operator account first")
	}
	joining := joiningValidator{operator: op, tokens: state.record.tokens, checkDisplacement: displace, mayStayInactive: true}
	if err := a.reserveSlot(ctx, endpoint, state, joining); err != nil {
		return plannedTx{}, err
	}
	if err := a.awaitJailEnd(ctx, state, op); err != nil {
		return plannedTx{}, err
	}
	return plannedTx{
		messageNames: "MsgUnjail", msgs: []message{msgUnjail(op)}, bondDenomCost: new(big.Int),
		detail: fmt.Sprintf("unjailed validator %s", op.valoper),
	}, nil
}

// awaitJailEnd waits until a validator's jail period has ended, by the chain's clock. It returns a
// chain.TemporaryError instead if the wait would exceed maxJailWait or the context's deadline.
func (a *Adapter) awaitJailEnd(ctx context.Context, state validatorState, op operator) error {
	jailedUntil := state.signing.jailedUntil
	remaining := jailedUntil.Sub(state.blockTime)
	if remaining <= 0 {
		return nil
	}
	if a.previewing && remaining <= a.maxJailWait {
		return errWouldAwaitJailEnd
	}
	deadline, hasDeadline := ctx.Deadline()
	if remaining > a.maxJailWait || hasDeadline && time.Until(deadline) < remaining {
		jailedErr := fault.New(fault.Chain, "validator %s is jailed until %s, for another %s",
			op.valoper, jailedUntil.Format(time.RFC3339), remaining.Round(time.Second)).
			WithAdvice("rerun after that time")
		return &chain.TemporaryError{Err: jailedErr, Remaining: remaining - a.maxJailWait}
	}
	return a.AwaitBlock(ctx, chain.NoBlockLimit, func(ctx context.Context, endpoint chain.Endpoint) (bool, error) {
		node, err := a.Status(ctx, endpoint)
		// If the chain creates no empty blocks, its block time stands still while it is idle. Its next block will get
		// the current time, so on such a chain the local clock can also end the wait.
		return node.BlockTime.After(jailedUntil) || a.BlocksOnDemand && time.Now().After(jailedUntil.Add(clockSkew)), err
	})
}
