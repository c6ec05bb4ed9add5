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

// This file sends tokens from a funded account to the operator accounts of new validators, so that they can pay their
// stake and fees.

const (
	urlSend = "/cosmos.bank.v1beta1.MsgSend"

	// reserveGas sizes the reserve for fees: besides its stake, a recipient gets the fee for this much gas. That is
	// enough for about twenty transactions.
	reserveGas = 8_000_000
	// reserveDivisor sizes a second reserve, in case gas prices rise: a recipient also gets stake/reserveDivisor.
	reserveDivisor = 100
)

// FundRequest is a payment to the operators of new validators, in one transaction.
type FundRequest struct {
	// From is the account that pays. Only its operator key is used. If From has no operator key, QuoteFunding checks
	// only the recipients.
	From keys.Validator
	To   []keys.Validator
	// Stake is the self-delegation that each recipient must afford.
	Stake string
	// Amount is what each recipient gets; empty for the stake and a reserve for fees.
	Amount string
	// MinHeight excludes nodes whose state is below this height. Such a node might not show an earlier payment yet,
	// and the recipients would be paid twice.
	MinHeight int64
	Origin    chain.Origin
}

// FundingQuote is what a FundRequest would pay.
type FundingQuote struct {
	// Unfunded lists the recipients that cannot afford their stake, by their validators' StatefulSet ordinals. Each of
	// them gets Amount.
	Unfunded []int
	Amount   string
	// Funder is the account that pays. Fee is empty if the transaction is free.
	Funder, Fee string
}

// QuoteFunding returns what Fund would pay, or the error with which Fund would fail. It sends nothing.
func (a *Adapter) QuoteFunding(ctx context.Context, request FundRequest) (quote FundingQuote, err error) {
	err = a.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) error {
		amount, err := a.fundingAmount(ctx, endpoint, request)
		if err != nil {
			return err
		}
		recipients, err := a.unfundedRecipients(ctx, endpoint, request, atLatestHeight)
		quote = FundingQuote{Amount: amount.String()}
		for _, op := range recipients {
			quote.Unfunded = append(quote.Unfunded, op.sourceKeys.Ordinal)
			err = cmp.Or(err, a.checkWalletAddress(ctx, endpoint, op.account))
		}
		return err
	})
	if err != nil || len(quote.Unfunded) == 0 || len(request.From.Operator) == 0 {
		return quote, err
	}
	funder, err := a.deriveSigner(request.From)
	if err != nil {
		return quote, err
	}
	request.Amount, quote.Funder = quote.Amount, funder.walletAddress()
	_, err = a.transact(ctx, funder, a.fundPlanner(funder, request), func(ctx context.Context, txPlan plannedTx, _ bool) (chain.Receipt, error) {
		fee, err := a.simulateCosts(ctx, funder, txPlan, 0, "the payment with its fee")
		quote.Fee = fee.String()
		return chain.Receipt{}, err
	})
	return quote, err
}

// Fund pays the recipients that are unfunded. It sends nothing if there are none.
func (a *Adapter) Fund(ctx context.Context, request FundRequest) (chain.Receipt, error) {
	funder, err := a.deriveSigner(request.From)
	if err != nil {
		return chain.Receipt{}, err
	}
	return a.transact(ctx, funder, a.fundPlanner(funder, request), a.sendingExecutor(funder, request.Origin))
}

func (a *Adapter) fundPlanner(funder operator, request FundRequest) txPlanner {
	return func(ctx context.Context, endpoint chain.Endpoint) (plannedTx, error) {
		amount, err := a.fundingAmount(ctx, endpoint, request)
		if err != nil {
			return plannedTx{}, err
		}
		acc, err := a.queryAccount(ctx, endpoint, funder.account)
		if err == nil {
			err = requireMinHeight(endpoint, acc.height, request.MinHeight)
		}
		if ignoreNotFound(err) != nil { // if the account does not exist, continue: requireFunds below returns a clearer error
			return plannedTx{}, err
		}
		recipients, err := a.unfundedRecipients(ctx, endpoint, request, acc.height)
		if err != nil || len(recipients) == 0 {
			return noTxNeeded("the operators are already funded"), err
		}
		txPlan := plannedTx{messageNames: "MsgSend", sequence: &acc.sequence}
		for _, to := range recipients {
			send := message(nil).addString(fieldSendFrom, funder.account).addString(fieldSendTo, to.account).addCoins(fieldSendAmount, amount)
			txPlan.msgs = append(txPlan.msgs, packAny(urlSend, send))
			for denom, part := range amount {
				txPlan.transfers = txPlan.transfers.plus(denom, part)
			}
		}
		return txPlan, a.requireFunds(ctx, endpoint, funder, txPlan.transfers, "the payment")
	}
}

// unfundedRecipients returns the recipients that cannot afford their stake at a height.
func (a *Adapter) unfundedRecipients(ctx context.Context, endpoint chain.Endpoint, request FundRequest, height int64) (recipients []operator, _ error) {
	stake, err := a.parseStakeAmount(request.Stake)
	if err != nil {
		return nil, err
	}
	for _, validatorKeys := range request.To {
		op, err := a.operatorFor(validatorKeys)
		if err != nil {
			return nil, err
		}
		balance, err := a.queryBalance(ctx, endpoint, op.account, a.denom, height)
		if err != nil {
			return nil, err
		}
		if balance.Cmp(stake) < 0 {
			recipients = append(recipients, op)
		}
	}
	return recipients, nil
}

// fundingAmount returns what each recipient gets. The amount always covers the stake, so a recipient that was paid
// once is not paid again.
func (a *Adapter) fundingAmount(ctx context.Context, endpoint chain.Endpoint, request FundRequest) (coins, error) {
	params, _, err := queryAs(ctx, a, endpoint, pathStakingParams, nil, atLatestHeight, parseStakingParams)
	if err == nil {
		err = a.checkBondDenom(params)
	}
	if err != nil {
		return nil, err
	}
	stake, err := a.parseStakeAmount(request.Stake)
	if err != nil {
		return nil, err
	}
	if request.Amount == "" {
		gasPrice, err := a.currentGasPrice(ctx, endpoint)
		if err != nil {
			return nil, err
		}
		reserve := new(big.Int).Quo(stake, big.NewInt(reserveDivisor))
		return coins{a.denom: stake}.plus(a.denom, reserve).plus(gasPrice.denom, feeFor(reserveGas, gasPrice)), nil
	}
	amount, err := a.parseCoins(request.Amount)
	if err != nil || amount.amountOf(a.denom).Cmp(stake) >= 0 {
		return amount, err
	}
	cause := fmt.Sprintf("spec.stake.amount is %s%s", stake, a.denom)
	if amount[a.denom] == nil {
		cause = fmt.Sprintf("the bond denomination of chain %s is %s", a.ChainID(), a.denom)
	}
	return nil, fault.New(fault.Config, "amount %s does not cover the stake", request.Amount).Because("%s", cause).
		WithAdvice("omit --amount, or specify at least %s%s and the fees", stake, a.denom)
}
