package cosmos

import (
	"context"
	"errors"
	"fmt"
	"math/big"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

const (
	// maxSequences limits the attempts when other transactions of the account use the sequence number first.
	maxSequences = 5
	// maxRefusals limits the retries after a refusal that a concurrent state change may explain.
	maxRefusals = 2
	// pendingBlocks is how many blocks the adapter waits for another transaction of the account, or for a
	// node whose state is behind.
	pendingBlocks = 5
)

// planner reads the chain's state from one node, and returns the transaction to send.
type planner func(context.Context, chain.Endpoint) (plan, error)

// executor sends or simulates the transaction of a plan. moreGas doubles the gas limit.
type executor func(ctx context.Context, p plan, moreGas bool) (chain.Receipt, error)

// Preflight implements chain.Adapter. After the adapter's own checks, a node simulates the transaction.
func (a *Adapter) Preflight(ctx context.Context, r chain.StakeRequest) error {
	op, amount, err := a.parseStakeRequest(r)
	if err != nil {
		return err
	}
	_, err = a.transact(ctx, op, a.stakePlanner(op, r, amount), a.simulator(op, r.Origin))
	if err != nil {
		a.releasePlace(op)
	}
	return err
}

// simulator returns an executor that simulates the transaction, and checks that the account can pay for it.
func (a *Adapter) simulator(op operator, origin chain.Origin) executor {
	return func(ctx context.Context, p plan, _ bool) (chain.Receipt, error) {
		draft, err := a.draft(ctx, op, p, origin)
		if err != nil {
			return chain.Receipt{}, err
		}
		return chain.Receipt{}, a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
			spends, denom := p.spends, draft.feeDenom
			has, err := a.balance(ctx, e, op.account, denom, 0)
			switch {
			case err != nil:
				return err
			case denom == a.denom && spends.Sign() > 0:
				return a.checkStakeAndFee(ctx, e, op, has, spends, draft.fee)
			case has.Cmp(draft.fee) < 0:
				return a.insufficientFunds(ctx, e, op, denom, has, draft.fee, fmt.Sprintf("the fee is %s%s", draft.fee, denom))
			}
			return nil
		})
	}
}

func (a *Adapter) parseStakeRequest(r chain.StakeRequest) (operator, *big.Int, error) {
	op, err := a.operator(r.Keys)
	if err != nil {
		return operator{}, nil, err
	}
	amount, err := a.amount(r.Amount)
	return op, amount, err
}

// Stake implements chain.Adapter. It creates the validator, or delegates again to a validator that
// has withdrawn its stake. It refuses a validator that was jailed for a fault: see Unjail.
func (a *Adapter) Stake(ctx context.Context, r chain.StakeRequest) (chain.Receipt, error) {
	op, amount, err := a.parseStakeRequest(r)
	if err != nil {
		return chain.Receipt{}, err
	}
	return a.transact(ctx, op, a.stakePlanner(op, r, amount), a.sender(op, r.Origin))
}

// Unstake implements chain.Adapter. It undelegates the operator's whole self-delegation. That removes the
// validator from the set even if it has other delegators, because the self-delegation falls below its minimum.
func (a *Adapter) Unstake(ctx context.Context, r chain.UnstakeRequest) (chain.Receipt, error) {
	op, err := a.operator(r.Keys)
	if err != nil {
		return chain.Receipt{}, err
	}
	a.releasePlace(op)
	return a.transact(ctx, op, a.unstakePlanner(op), a.sender(op, r.Origin))
}

// Unjail implements chain.Adapter. It waits up to two minutes, by the chain's clock, for the jail period
// to end, if the context's deadline allows that.
func (a *Adapter) Unjail(ctx context.Context, r chain.UnstakeRequest) (chain.Receipt, error) {
	op, err := a.operator(r.Keys)
	if err != nil {
		return chain.Receipt{}, err
	}
	return a.transact(ctx, op, a.unjailPlanner(op, r.Displace), a.sender(op, r.Origin))
}

func (a *Adapter) stakePlanner(op operator, r chain.StakeRequest, amount *big.Int) planner {
	return func(ctx context.Context, e chain.Endpoint) (plan, error) {
		return a.planStake(ctx, e, op, r, amount)
	}
}

func (a *Adapter) unstakePlanner(op operator) planner {
	return func(ctx context.Context, e chain.Endpoint) (plan, error) {
		return a.planUnstake(ctx, e, op)
	}
}

func (a *Adapter) unjailPlanner(op operator, displace chain.Displace) planner {
	return func(ctx context.Context, e chain.Endpoint) (plan, error) {
		return a.planUnjail(ctx, e, op, displace)
	}
}

func (a *Adapter) sender(op operator, origin chain.Origin) executor {
	return func(ctx context.Context, p plan, moreGas bool) (chain.Receipt, error) {
		return a.send(ctx, op, p, origin, moreGas)
	}
}

// transact plans a transaction from the chain's state, and executes the plan. It starts over with fresh
// state if the chain refuses the transaction for a stale sequence, a state change, or too little gas.
func (a *Adapter) transact(ctx context.Context, op operator, decide planner, execute executor) (chain.Receipt, error) {
	if a.stakeless {
		return chain.Receipt{}, chain.RefuseStakeless("send a transaction for consensus key " + op.address)
	}
	var (
		sequences, refusals int
		moreGas             bool
	)
	for {
		var p plan
		err := a.Use(ctx, func(ctx context.Context, e chain.Endpoint) (err error) {
			p, err = decide(ctx, e)
			return err
		})
		if err != nil {
			return chain.Receipt{}, err
		}
		if p.action == "" {
			return chain.Receipt{Detail: p.detail}, nil
		}
		receipt, err := execute(ctx, p, moreGas)
		var unknown *unknownResult
		if errors.As(err, &unknown) {
			return a.resolveUnknownResult(ctx, decide, unknown.Receipt)
		}
		var refusal *Refusal
		if err == nil || !errors.As(err, &refusal) {
			return receipt, err
		}
		switch {
		case refusal.wrongSequence() && sequences < maxSequences-1:
			sequences++
			err = a.awaitSequence(ctx, op, refusal)
		case refusal.isSDK(codeOutOfGas) && refusal.Stage == StageBlock && !moreGas:
			moreGas, err = true, nil
		case refusal.stateMayHaveChanged() && refusals < maxRefusals:
			refusals++
			err = a.AwaitBlock(ctx, 1, nil)
		}
		if err != nil {
			return chain.Receipt{}, err
		}
	}
}

// unknownResult is the error for a transaction that a block includes, but whose result no node has stored.
type unknownResult struct{ chain.Receipt }

func (u *unknownResult) Error() string {
	return fmt.Sprintf("transaction %s is in block %d, but no node stored its result", u.Hash, u.Height)
}

// resolveUnknownResult plans again, from a state that includes the transaction's block. If nothing is left to do,
// the transaction succeeded. Otherwise it failed. It is not sent again, because it would fail again and cost another fee.
func (a *Adapter) resolveUnknownResult(ctx context.Context, decide planner, r chain.Receipt) (chain.Receipt, error) {
	var p plan
	stateRead := false
	err := a.AwaitBlock(ctx, pendingBlocks, func(ctx context.Context, e chain.Endpoint) (bool, error) {
		_, at, err := queryAs(ctx, a, e, pathParams, nil, 0, parseParams)
		if err != nil || at < r.Height {
			return false, err
		}
		p, err = decide(ctx, e)
		stateRead = err == nil
		return true, err
	})
	unknown := (&unknownResult{r}).Error()
	switch {
	case err != nil:
		return chain.Receipt{}, fmt.Errorf("%s: %w", unknown, err)
	case !stateRead:
		return chain.Receipt{}, fault.New(fault.TimedOut, "%s, and no node's state has reached that block", unknown).
			Hint("rerun the operation when the nodes have caught up")
	case p.action == "":
		return r, nil
	}
	return chain.Receipt{}, fault.New(fault.Chain, "%s; the transaction had no effect, so it failed, and its fee was charged", unknown).
		Hint(`find the cause before you rerun: on one node, ` +
			`enable the transaction index (tx_index.indexer = "kv") or store results (storage.discard_abci_responses = false)`)
}

// awaitSequence waits until the transaction that used the sequence number is in a block, so that the next
// plan sees its changes. It gives up without an error, because a mempool can drop that transaction.
func (a *Adapter) awaitSequence(ctx context.Context, op operator, r *Refusal) error {
	want, ok := r.expectedSequence()
	if !ok {
		return a.AwaitBlock(ctx, 1, nil)
	}
	return a.AwaitBlock(ctx, pendingBlocks, func(ctx context.Context, e chain.Endpoint) (bool, error) {
		acc, err := a.operatorAccount(ctx, e, op.account)
		return acc.sequence >= want, err
	})
}
