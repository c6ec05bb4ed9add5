package cosmos

import (
	"cmp"
	"context"
	"fmt"
	"math/big"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

const (
	urlSend = "/cosmos.bank.v1beta1.MsgSend"

	// reserveGas is the gas for which a recipient gets fees. It covers about twenty transactions.
	reserveGas = 8_000_000
	// reserveDivisor makes one percent of the stake a reserve for higher gas prices.
	reserveDivisor = 100
)

// Funding is a payment to the operators of new validators, in one transaction.
type Funding struct {
	// From has the operator key of the account that pays, and needs no consensus key. Without a key, Quote
	// checks only the recipients.
	From keys.Validator
	To   []keys.Validator
	// Stake is the self-delegation that each recipient must afford.
	Stake string
	// Amount is what each recipient gets; empty for the stake and a reserve for fees.
	Amount string
	// MinHeight is the lowest height whose state is trusted to show that a recipient is unfunded.
	MinHeight int64
	Origin    chain.Origin
}

// Quote is what a Funding would pay.
type Quote struct {
	// Unfunded lists the recipients that get Amount, by their validators' StatefulSet ordinals.
	Unfunded []int
	Amount   string
	// Funder is the account that pays. Fee is empty if the transaction is free.
	Funder, Fee string
}

// Quote finds everything that would make Fund fail, and sends nothing.
func (a *Adapter) Quote(ctx context.Context, f Funding) (q Quote, err error) {
	err = a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		amount, err := a.fundingAmount(ctx, e, f)
		if err != nil {
			return err
		}
		recipients, err := a.unfunded(ctx, e, f, 0)
		q = Quote{Amount: amount.String()}
		for _, op := range recipients {
			q.Unfunded = append(q.Unfunded, op.from.Ordinal)
			err = cmp.Or(err, a.checkWalletAddress(ctx, e, op.account))
		}
		return err
	})
	if err != nil || len(q.Unfunded) == 0 || len(f.From.Operator) == 0 {
		return q, err
	}
	funder, err := a.signer(f.From)
	if err != nil {
		return q, err
	}
	f.Amount, q.Funder = q.Amount, funder.wallet()
	_, err = a.transact(ctx, funder, a.fundPlanner(funder, f), func(ctx context.Context, p plan, _ bool) (chain.Receipt, error) {
		fee, err := a.simulateCosts(ctx, funder, p, 0, "the payment with its fee")
		q.Fee = fee.String()
		return chain.Receipt{}, err
	})
	return q, err
}

// Fund pays the recipients that are unfunded. It sends nothing if there are none.
func (a *Adapter) Fund(ctx context.Context, f Funding) (chain.Receipt, error) {
	funder, err := a.signer(f.From)
	if err != nil {
		return chain.Receipt{}, err
	}
	return a.transact(ctx, funder, a.fundPlanner(funder, f), a.sender(funder, f.Origin))
}

func (a *Adapter) fundPlanner(funder operator, f Funding) planner {
	return func(ctx context.Context, e chain.Endpoint) (plan, error) {
		amount, err := a.fundingAmount(ctx, e, f)
		if err != nil {
			return plan{}, err
		}
		acc, err := a.queryAccount(ctx, e, funder.account)
		if err == nil {
			err = refuseOlder(e, acc.height, f.MinHeight)
		}
		if unlessNotFound(err) != nil { // requireFunds explains an account that does not exist
			return plan{}, err
		}
		recipients, err := a.unfunded(ctx, e, f, acc.height)
		if err != nil || len(recipients) == 0 {
			return nothingToDo("the operators are already funded"), err
		}
		p := plan{action: "MsgSend", sequence: &acc.sequence}
		for _, to := range recipients {
			send := message(nil).str(fieldSendFrom, funder.account).str(fieldSendTo, to.account).coins(fieldSendAmount, amount)
			p.msgs = append(p.msgs, packAny(urlSend, send))
			for denom, part := range amount {
				p.transfers = p.transfers.plus(denom, part)
			}
		}
		return p, a.requireFunds(ctx, e, funder, p.transfers, "the payment")
	}
}

// unfunded returns the recipients that cannot afford their stake at a height.
func (a *Adapter) unfunded(ctx context.Context, e chain.Endpoint, f Funding, height int64) (all []operator, _ error) {
	stake, err := a.amount(f.Stake)
	if err != nil {
		return nil, err
	}
	for _, k := range f.To {
		op, err := a.operator(k)
		if err != nil {
			return nil, err
		}
		has, err := a.balance(ctx, e, op.account, a.denom, height)
		if err != nil {
			return nil, err
		}
		if has.Cmp(stake) < 0 {
			all = append(all, op)
		}
	}
	return all, nil
}

// fundingAmount returns what each recipient gets. It always covers the stake, so a paid recipient is not unfunded.
func (a *Adapter) fundingAmount(ctx context.Context, e chain.Endpoint, f Funding) (coins, error) {
	params, _, err := queryAs(ctx, a, e, pathParams, nil, 0, parseParams)
	if err == nil {
		err = a.checkBondDenom(params)
	}
	if err != nil {
		return nil, err
	}
	stake, err := a.amount(f.Stake)
	if err != nil {
		return nil, err
	}
	if f.Amount == "" {
		cost, err := a.currentGasPrice(ctx, e)
		if err != nil {
			return nil, err
		}
		reserve := new(big.Int).Quo(stake, big.NewInt(reserveDivisor))
		return coins{a.denom: stake}.plus(a.denom, reserve).plus(cost.denom, feeFor(reserveGas, cost)), nil
	}
	amount, err := a.parseCoins(f.Amount)
	if err != nil || amount.of(a.denom).Cmp(stake) >= 0 {
		return amount, err
	}
	cause := fmt.Sprintf("spec.stake.amount is %s%s", stake, a.denom)
	if amount[a.denom] == nil {
		cause = fmt.Sprintf("the bond denomination of chain %s is %s", a.ChainID(), a.denom)
	}
	return nil, fault.New(fault.Config, "amount %s does not cover the stake", f.Amount).Because("%s", cause).
		Hint("omit --amount, or specify at least %s%s and the fees", stake, a.denom)
}
