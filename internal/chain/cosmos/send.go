package cosmos

import (
	"context"
	"fmt"
	"math/big"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// settle is after how many blocks a transaction whose sequence number was used is in none:
// a node's index follows its blocks.
const settle = 2

// draft fills in everything of a transaction: account, sequence, and, from a
// rehearsal on a node, gas and fee.
func (a *Adapter) draft(ctx context.Context, op operator, p plan, origin chain.Origin) (unsigned, error) {
	tx := unsigned{chainID: a.ChainID(), msgs: p.msgs, memo: origin.Memo(), fee: new(big.Int)}
	err := a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		var (
			acc  account
			cost price
			used uint64
			node chain.Node
		)
		err := atOnce(
			func() (err error) { tx.keyType, err = a.keyType(ctx, e); return err },
			func() (err error) { acc, err = a.account(ctx, e, op.account); return err },
			func() (err error) { cost, err = a.price(ctx, e); return err },
			func() (err error) { node, err = a.Status(ctx, e); return err },
		)
		if err != nil {
			return err
		}
		if p.sequence != nil { // if it is outdated, the simulation fails and effect decides again
			acc.sequence = *p.sequence
		}
		tx.account, tx.sequence, tx.timeout = acc.number, acc.sequence, node.Height+a.timeoutBlocks
		tx.gas, tx.fee, tx.feeDenom = 0, new(big.Int), cost.denom
		// A rehearsal checks the sequence but not the signature.
		raw, uncounted := tx.withoutSignature(acc), uint64(signersGas)
		if op.key != nil {
			raw, uncounted = tx.sign(op).raw, 0
		}
		if used, _, err = ask(ctx, a, e, pathSimulate, raw, 0, parseSimulation); err != nil {
			return err
		}
		tx.gas = scale(used+uncounted, a.gasAdjustment)
		tx.fee = feeFor(tx.gas, cost)
		return nil
	})
	return tx, err
}

// gasPrice is the price that a drafted transaction pays.
func (u unsigned) gasPrice() price {
	return price{amount: new(big.Rat).SetFrac(u.fee, new(big.Int).SetUint64(u.gas)), denom: u.feeDenom}
}

func scale(gas uint64, by *big.Rat) uint64 {
	r := new(big.Rat).Mul(new(big.Rat).SetInt(new(big.Int).SetUint64(gas)), by)
	return ceil(r).Uint64()
}

// feeFor rounds up: the chain refuses less than gas times price.
func feeFor(gas uint64, p price) *big.Int {
	return ceil(new(big.Rat).Mul(new(big.Rat).SetInt(new(big.Int).SetUint64(gas)), p.amount))
}

func ceil(r *big.Rat) *big.Int {
	n := new(big.Int).Add(r.Num(), r.Denom())
	return n.Sub(n, big.NewInt(1)).Quo(n, r.Denom())
}

// send makes the transaction of a plan and sees it into a block. moreGas doubles
// the gas.
func (a *Adapter) send(ctx context.Context, op operator, p plan, origin chain.Origin, moreGas bool) (chain.Receipt, error) {
	switch {
	case origin.Offline != nil && origin.Offline.Signed != nil:
		return a.sendSigned(ctx, op, p, origin)
	case origin.Offline != nil:
		return chain.Receipt{}, a.prepare(ctx, op, p, origin)
	case op.key == nil:
		return chain.Receipt{}, fault.New(fault.Config, "%s needs the operator key of %s, which is not in the cluster", p.action, op.valoper).
			Hint("store the key in a Secret, or set spec.keys.offline to sign outside the cluster")
	}
	tx, err := a.draft(ctx, op, p, origin)
	if err != nil {
		return chain.Receipt{}, err
	}
	if moreGas {
		tx.gas, tx.fee = 2*tx.gas, feeFor(2*tx.gas, tx.gasPrice())
	}
	return a.include(ctx, tx.sign(op), p, origin)
}

// include delivers the signed transaction of a plan, and checks its result.
func (a *Adapter) include(ctx context.Context, tx signed, p plan, origin chain.Origin) (chain.Receipt, error) {
	receipt, result, err := a.deliver(ctx, tx, origin)
	if err != nil {
		return chain.Receipt{}, err
	}
	receipt.Effective, receipt.Detail = receipt.Height+comet.ChangeDelay, p.detail
	switch {
	case result.Unknown:
		return chain.Receipt{}, &unknownResult{receipt}
	case result.Code != 0:
		return chain.Receipt{}, (&Refusal{
			Stage: StageBlock, What: p.action, Codespace: result.Codespace, Code: result.Code, Log: result.Log,
			Hash: receipt.Hash, Height: result.Height, GasUsed: result.GasUsed,
		}).fault()
	}
	return receipt, nil
}

// deliver sees a signed transaction into a block. Its sequence number lets it in once, and
// tells when another transaction of the account came first.
func (a *Adapter) deliver(ctx context.Context, tx signed, origin chain.Origin) (chain.Receipt, *comet.TxResult, error) {
	var (
		result  *comet.TxResult
		scanned = tx.timeout - a.timeoutBlocks - 1 // blocks up to here don't hold it
		taken   int64                              // height at which the sequence number was seen to be used
	)
	refusal := func(r comet.CheckResult) error {
		no := &Refusal{Stage: StageCheck, What: "the transaction", Codespace: r.Codespace, Code: r.Code, Log: r.Log, Hash: tx.hash}
		if no.isSDK(codeInCache) {
			return nil
		}
		return no.fault()
	}
	receipt, err := chain.Deliver(ctx, a, chain.Delivery{
		InFlight:  chain.InFlight{Hash: tx.hash, Account: tx.signer, Sequence: tx.sequence, From: max(scanned, 0), Until: tx.timeout, Expires: !tx.lasting},
		Broadcast: func(e chain.Endpoint) (bool, error) { return a.Broadcast(ctx, e, tx.raw, refusal) },
		Find: func(e chain.Endpoint, height int64) (*chain.TxResult, error) {
			acc, err := a.account(ctx, e, tx.signer)
			if err != nil {
				return nil, err
			}
			result, err = a.FindTx(ctx, e, tx.hash, &scanned, height)
			switch {
			case err != nil || result == nil && acc.sequence <= tx.sequence:
				return nil, err
			case result != nil:
				return &chain.TxResult{Height: result.Height}, nil
			case taken == 0:
				taken = height
			case height >= taken+settle:
				return &chain.TxResult{Err: refusal(comet.CheckResult{
					Codespace: spaceSDK, Code: codeSequence,
					Log: fmt.Sprintf("account sequence was used by another transaction: expected %d, got %d", acc.sequence, tx.sequence),
				})}, nil
			}
			return nil, nil
		},
	}, origin)
	return receipt, result, err
}
