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
	// maxSequences is how often a sequence number that somebody else took is
	// replaced by the next.
	maxSequences = 5
	// maxRefusals is how often the state is read again after a refusal that a
	// change of the state may explain.
	maxRefusals = 2
	// pendingBlocks is how long another transaction of the account may take to
	// get into a block.
	pendingBlocks = 5
)

// Preflight implements chain.Adapter. Beyond its own checks it has the node
// rehearse the transaction.
func (a *Adapter) Preflight(ctx context.Context, r chain.StakeRequest) error {
	op, amount, err := a.request(r)
	if err != nil {
		return err
	}
	_, err = a.effect(ctx, op, a.staking(op, r, amount), a.rehearsing(op, r.Origin))
	if err != nil {
		a.giveUpPlace(op)
	}
	return err
}

// rehearsing has a node rehearse a transaction, and checks that the account can pay for it.
func (a *Adapter) rehearsing(op operator, origin chain.Origin) func(context.Context, plan, bool) (chain.Receipt, error) {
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
				return a.enough(ctx, e, op, has, spends, draft.fee)
			case has.Cmp(draft.fee) < 0:
				return a.poor(ctx, e, op, denom, has, draft.fee, fmt.Sprintf("the fee is %s%s", draft.fee, denom))
			}
			return nil
		})
	}
}

func (a *Adapter) request(r chain.StakeRequest) (operator, *big.Int, error) {
	op, err := a.operator(r.Keys)
	if err != nil {
		return operator{}, nil, err
	}
	amount, err := a.amount(r.Amount)
	return op, amount, err
}

// Stake implements chain.Adapter: it creates the validator, or brings one back
// that withdrew its stake. A jailed one is refused: see Unjail.
func (a *Adapter) Stake(ctx context.Context, r chain.StakeRequest) (chain.Receipt, error) {
	op, amount, err := a.request(r)
	if err != nil {
		return chain.Receipt{}, err
	}
	return a.effect(ctx, op, a.staking(op, r, amount), a.sending(op, r.Origin))
}

// Unstake implements chain.Adapter: it undelegates exactly what the operator has
// delegated to its own validator. That puts the validator out of the set even if
// others have delegated to it, since its own share falls below the minimum.
func (a *Adapter) Unstake(ctx context.Context, r chain.UnstakeRequest) (chain.Receipt, error) {
	op, err := a.operator(r.Keys)
	if err != nil {
		return chain.Receipt{}, err
	}
	a.giveUpPlace(op)
	return a.effect(ctx, op, a.unstaking(op), a.sending(op, r.Origin))
}

// Unjail implements chain.Adapter. It waits up to two minutes for the jail to
// open, by the chain's clock, if the context lasts that long.
func (a *Adapter) Unjail(ctx context.Context, r chain.UnstakeRequest) (chain.Receipt, error) {
	op, err := a.operator(r.Keys)
	if err != nil {
		return chain.Receipt{}, err
	}
	return a.effect(ctx, op, a.unjailing(op, r.Displace), a.sending(op, r.Origin))
}

// decision reads the state and makes a plan for it.
type decision func(context.Context, chain.Endpoint) (plan, error)

func (a *Adapter) staking(op operator, r chain.StakeRequest, amount *big.Int) decision {
	return func(ctx context.Context, e chain.Endpoint) (plan, error) {
		return a.planStake(ctx, e, op, r, amount)
	}
}

func (a *Adapter) unstaking(op operator) decision {
	return func(ctx context.Context, e chain.Endpoint) (plan, error) {
		return a.planUnstake(ctx, e, op)
	}
}

func (a *Adapter) unjailing(op operator, displace chain.Displace) decision {
	return func(ctx context.Context, e chain.Endpoint) (plan, error) {
		return a.planUnjail(ctx, e, op, displace)
	}
}

func (a *Adapter) sending(op operator, origin chain.Origin) func(context.Context, plan, bool) (chain.Receipt, error) {
	return func(ctx context.Context, p plan, moreGas bool) (chain.Receipt, error) {
		return a.send(ctx, op, p, origin, moreGas)
	}
}

// effect reads the state, decides, and does what was decided, and begins again when
// what came back says that the state has changed in between.
func (a *Adapter) effect(ctx context.Context, op operator, decide decision, do func(_ context.Context, p plan, moreGas bool) (chain.Receipt, error)) (chain.Receipt, error) {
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
		receipt, err := do(ctx, p, moreGas)
		var unknown *unknownResult
		if errors.As(err, &unknown) {
			return a.settle(ctx, decide, unknown.Receipt)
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
		case refusal.aboutState() && refusals < maxRefusals:
			refusals++
			err = a.AwaitBlock(ctx, 1, nil)
		}
		if err != nil {
			return chain.Receipt{}, err
		}
	}
}

// unknownResult is a transaction that a block holds, of which no node has kept the result.
type unknownResult struct{ chain.Receipt }

func (u *unknownResult) Error() string {
	return fmt.Sprintf("transaction %s is in block %d, but no node stored its result", u.Hash, u.Height)
}

// settle tells by the state whether such a transaction had its effect. One that hadn't
// failed; it isn't sent again, since it would take another fee for the same reason.
func (a *Adapter) settle(ctx context.Context, decide decision, r chain.Receipt) (chain.Receipt, error) {
	var p plan
	err := a.AwaitBlock(ctx, pendingBlocks, func(ctx context.Context, e chain.Endpoint) (bool, error) {
		_, at, err := ask(ctx, a, e, pathParams, nil, 0, parseParams)
		if err != nil || at < r.Height {
			return false, err
		}
		p, err = decide(ctx, e)
		return true, err
	})
	unknown := (&unknownResult{r}).Error()
	switch {
	case err != nil:
		return chain.Receipt{}, fmt.Errorf("%s: %w", unknown, err)
	case p.action == "":
		return r, nil
	}
	return chain.Receipt{}, fault.New(fault.Chain, "%s; the transaction had no effect, so it failed, and its fee was charged", unknown).
		Hint(`find the cause before you rerun: on one node, ` +
			`enable the transaction index (tx_index.indexer = "kv") or store results (storage.discard_abci_responses = false)`)
}

// awaitSequence waits until the account's transaction that took a sequence
// number is in a block, so that the state which is read next includes it. It is
// no error if that doesn't happen: such a transaction can be dropped.
func (a *Adapter) awaitSequence(ctx context.Context, op operator, r *Refusal) error {
	want, ok := r.expected()
	if !ok {
		return a.AwaitBlock(ctx, 1, nil)
	}
	return a.AwaitBlock(ctx, pendingBlocks, func(ctx context.Context, e chain.Endpoint) (bool, error) {
		acc, err := a.account(ctx, e, op.account)
		return acc.sequence >= want, err
	})
}
