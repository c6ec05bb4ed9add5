package cosmos

import (
	"context"
	"errors"
	"fmt"
	"math/big"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// This file has the adapter's transactions, and the loop that they share: plan the messages from the chain's state,
// execute the plan, and retry if the state has changed in between.

const (
	// maxSequenceAttempts limits the attempts when other transactions of the account use the sequence number first.
	maxSequenceAttempts = 5
	// maxStateChangeRetries limits the retries of a transaction that might have been rejected only because the chain's
	// state changed after the transaction was planned.
	maxStateChangeRetries = 2
	// maxWaitBlocks is how many blocks the adapter waits for another transaction of the account, or for a
	// node whose state is behind.
	maxWaitBlocks = 5
)

// txPlanner reads the chain's state from one node, and returns the transaction to send.
type txPlanner func(context.Context, chain.Endpoint) (plannedTx, error)

// txExecutor sends or simulates a planned transaction. doubleGas doubles the gas limit.
type txExecutor func(ctx context.Context, txPlan plannedTx, doubleGas bool) (chain.Receipt, error)

// Preflight implements chain.Adapter. After the adapter's own checks, a node simulates the transaction.
func (a *Adapter) Preflight(ctx context.Context, request chain.StakeRequest) error {
	op, amount, err := a.parseStakeRequest(request)
	if err != nil {
		return err
	}
	_, err = a.transact(ctx, op, a.stakePlanner(op, request, amount), a.simulatingExecutor(op, request.Origin))
	if err != nil {
		a.releaseSlot(op)
	}
	return err
}

// simulatingExecutor returns an executor that simulates the transaction, and checks that the account can pay for it.
func (a *Adapter) simulatingExecutor(op operator, origin chain.Origin) txExecutor {
	return func(ctx context.Context, txPlan plannedTx, _ bool) (chain.Receipt, error) {
		draft, err := a.buildUnsignedTx(ctx, op, txPlan, origin)
		if err != nil {
			return chain.Receipt{}, err
		}
		return chain.Receipt{}, a.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) error {
			stakeCost, denom := txPlan.bondDenomCost, draft.feeDenom
			balance, err := a.queryBalance(ctx, endpoint, op.account, denom, atLatestHeight)
			switch {
			case err != nil:
				return err
			case denom == a.denom && stakeCost.Sign() > 0:
				return a.checkStakeAndFee(ctx, endpoint, op, balance, stakeCost, draft.fee)
			case balance.Cmp(draft.fee) < 0:
				return a.insufficientFundsError(ctx, endpoint, op, denom, balance, draft.fee, fmt.Sprintf("the fee is %s%s", draft.fee, denom))
			}
			return nil
		})
	}
}

func (a *Adapter) parseStakeRequest(request chain.StakeRequest) (operator, *big.Int, error) {
	op, err := a.operatorFor(request.Keys)
	if err != nil {
		return operator{}, nil, err
	}
	amount, err := a.parseStakeAmount(request.Amount)
	return op, amount, err
}

// Stake implements chain.Adapter. It creates the validator, or delegates again to a validator that has withdrawn its
// stake. It returns an error for a validator that was jailed for downtime or misbehavior; use Unjail for that.
func (a *Adapter) Stake(ctx context.Context, request chain.StakeRequest) (chain.Receipt, error) {
	op, amount, err := a.parseStakeRequest(request)
	if err != nil {
		return chain.Receipt{}, err
	}
	return a.transact(ctx, op, a.stakePlanner(op, request, amount), a.sendingExecutor(op, request.Origin))
}

// Unstake implements chain.Adapter. It undelegates the operator's whole self-delegation. That removes the
// validator from the set even if it has other delegators, because the self-delegation falls below its minimum.
func (a *Adapter) Unstake(ctx context.Context, request chain.OperatorRequest) (chain.Receipt, error) {
	op, err := a.operatorFor(request.Keys)
	if err != nil {
		return chain.Receipt{}, err
	}
	a.releaseSlot(op)
	return a.transact(ctx, op, a.unstakePlanner(op), a.sendingExecutor(op, request.Origin))
}

// Unjail implements chain.Adapter. It waits up to two minutes, by the chain's clock, for the jail period
// to end, if the context's deadline allows that.
func (a *Adapter) Unjail(ctx context.Context, request chain.OperatorRequest) (chain.Receipt, error) {
	op, err := a.operatorFor(request.Keys)
	if err != nil {
		return chain.Receipt{}, err
	}
	return a.transact(ctx, op, a.unjailPlanner(op, request.Displace), a.sendingExecutor(op, request.Origin))
}

func (a *Adapter) stakePlanner(op operator, request chain.StakeRequest, amount *big.Int) txPlanner {
	return func(ctx context.Context, endpoint chain.Endpoint) (plannedTx, error) {
		return a.planStake(ctx, endpoint, op, request, amount)
	}
}

func (a *Adapter) unstakePlanner(op operator) txPlanner {
	return func(ctx context.Context, endpoint chain.Endpoint) (plannedTx, error) {
		return a.planUnstake(ctx, endpoint, op)
	}
}

func (a *Adapter) unjailPlanner(op operator, displace chain.DisplacementCheck) txPlanner {
	return func(ctx context.Context, endpoint chain.Endpoint) (plannedTx, error) {
		return a.planUnjail(ctx, endpoint, op, displace)
	}
}

func (a *Adapter) sendingExecutor(op operator, origin chain.Origin) txExecutor {
	return func(ctx context.Context, txPlan plannedTx, doubleGas bool) (chain.Receipt, error) {
		return a.send(ctx, op, txPlan, origin, doubleGas)
	}
}

// transact plans a transaction from the chain's state, and executes the plan. It starts over with fresh
// state if the chain refuses the transaction for a stale sequence, a state change, or too little gas.
func (a *Adapter) transact(ctx context.Context, op operator, planTx txPlanner, execute txExecutor) (chain.Receipt, error) {
	if a.stakeless {
		return chain.Receipt{}, chain.StakelessChainError("send a transaction for consensus key " + op.consensusAddress)
	}
	var (
		sequenceRetries, stateChangeRetries int
		doubleGas                           bool
	)
	for {
		var txPlan plannedTx
		err := a.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) (err error) {
			txPlan, err = planTx(ctx, endpoint)
			return err
		})
		if err != nil {
			return chain.Receipt{}, err
		}
		if txPlan.messageNames == "" {
			return chain.Receipt{Detail: txPlan.detail}, nil
		}
		receipt, err := execute(ctx, txPlan, doubleGas)
		if unknown, ok := errors.AsType[*unknownResultError](err); ok {
			return a.resolveUnknownResult(ctx, planTx, unknown.Receipt)
		}
		var rejection *ABCIError
		if err == nil || !errors.As(err, &rejection) {
			return receipt, err
		}
		switch {
		case rejection.isWrongSequence() && sequenceRetries < maxSequenceAttempts-1:
			sequenceRetries++
			err = a.awaitSequence(ctx, op, rejection)
		case rejection.hasSDKCode(codeOutOfGas) && rejection.Stage == StageBlock && !doubleGas:
			doubleGas, err = true, nil
		case rejection.stateMayHaveChanged() && stateChangeRetries < maxStateChangeRetries:
			stateChangeRetries++
			err = a.AwaitBlock(ctx, 1, nil)
		}
		if err != nil {
			return chain.Receipt{}, err
		}
	}
}

// unknownResultError is the error for a transaction that a block includes, but whose result no node has stored.
type unknownResultError struct{ chain.Receipt }

func (u *unknownResultError) Error() string {
	return fmt.Sprintf("transaction %s is in block %d, but no node stored its result", u.Hash, u.Height)
}

// resolveUnknownResult finds out whether a transaction without a stored result has succeeded. It plans again, from a
// state that includes the transaction's block. If no transaction is needed any more, the transaction succeeded.
// Otherwise it failed, and is not sent again, because it would fail again and cost another fee.
func (a *Adapter) resolveUnknownResult(ctx context.Context, planTx txPlanner, receipt chain.Receipt) (chain.Receipt, error) {
	var txPlan plannedTx
	stateRead := false
	err := a.AwaitBlock(ctx, maxWaitBlocks, func(ctx context.Context, endpoint chain.Endpoint) (bool, error) {
		_, stateHeight, err := queryAs(ctx, a, endpoint, pathStakingParams, nil, atLatestHeight, parseStakingParams)
		if err != nil || stateHeight < receipt.Height {
			return false, err
		}
		txPlan, err = planTx(ctx, endpoint)
		stateRead = err == nil
		return true, err
	})
	unknownText := (&unknownResultError{receipt}).Error()
	switch {
	case err != nil:
		return chain.Receipt{}, fmt.Errorf("%s: %w", unknownText, err)
	case !stateRead:
		return chain.Receipt{}, fault.New(fault.TimedOut, "%s, and no node's state has reached that block", unknownText).
			WithAdvice("rerun the operation when the nodes have caught up")
	case txPlan.messageNames == "":
		return receipt, nil
	}
	return chain.Receipt{}, fault.New(fault.Chain, "%s; the transaction had no effect, so it failed, and its fee was charged", unknownText).
		WithAdvice(`find the cause before you rerun: on one node, ` +
			`enable the transaction index (tx_index.indexer = "kv") or store results (storage.discard_abci_responses = false)`)
}

// awaitSequence is called after another transaction of the account has taken the sequence number. It waits until a
// block includes that transaction, so that the next plan sees its changes. After maxWaitBlocks it stops waiting without
// an error, because the mempool might have dropped that transaction.
func (a *Adapter) awaitSequence(ctx context.Context, op operator, rejection *ABCIError) error {
	expected, ok := rejection.expectedSequence()
	if !ok {
		return a.AwaitBlock(ctx, 1, nil)
	}
	return a.AwaitBlock(ctx, maxWaitBlocks, func(ctx context.Context, endpoint chain.Endpoint) (bool, error) {
		acc, err := a.operatorAccount(ctx, endpoint, op.account)
		return acc.sequence >= expected, err
	})
}
