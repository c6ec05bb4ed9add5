package cosmos

import (
	"context"
	"fmt"
	"math/big"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// indexLagBlocks is how many blocks the adapter still searches for a transaction after its sequence number was
// used, because a node indexes a block after it commits the block. After that, another transaction has used the number.
const indexLagBlocks = 2

// draft builds a plan's unsigned transaction. It queries the account number and the sequence, and derives
// the gas limit and the fee from a simulation.
func (a *Adapter) draft(ctx context.Context, op operator, p plan, origin chain.Origin) (unsigned, error) {
	tx := unsigned{chainID: a.ChainID(), msgs: p.msgs, memo: origin.Memo(), fee: new(big.Int)}
	err := a.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		var (
			acc  account
			cost price
			used uint64
			node chain.Node
		)
		err := concurrent.All(
			func() (err error) { tx.keyType, err = a.keyType(ctx, e); return err },
			func() (err error) { acc, err = a.operatorAccount(ctx, e, op.account); return err },
			func() (err error) { cost, err = a.currentGasPrice(ctx, e); return err },
			func() (err error) { node, err = a.Status(ctx, e); return err },
		)
		if err != nil {
			return err
		}
		if p.sequence != nil { // if it is outdated, the simulation fails and transact plans again
			acc.sequence = *p.sequence
		}
		tx.account, tx.sequence, tx.timeout = acc.number, acc.sequence, node.Height+a.timeoutBlocks
		tx.gas, tx.fee, tx.feeDenom = 0, new(big.Int), cost.denom
		// A simulation checks the sequence but not the signature.
		raw, uncounted := tx.withoutSignature(acc), uint64(signersGas)
		if op.key != nil {
			raw, uncounted = tx.sign(op).raw, 0
		}
		if used, _, err = queryAs(ctx, a, e, pathSimulate, raw, 0, parseSimulation); err != nil {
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

// send signs a plan's transaction, and waits until a block includes it. moreGas doubles the gas limit and the fee.
func (a *Adapter) send(ctx context.Context, op operator, p plan, origin chain.Origin, moreGas bool) (chain.Receipt, error) {
	switch {
	case origin.Offline != nil && origin.Offline.Signed != nil:
		return a.sendSigned(ctx, op, p, origin)
	case origin.Offline != nil:
		return chain.Receipt{}, a.prepare(ctx, op, p, origin)
	case op.key == nil:
		return chain.Receipt{}, fault.New(fault.Config, "%s needs the operator key of %s, which is not in the cluster",
			p.action, op.valoper).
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

// deliver broadcasts a signed transaction, and waits for its result. The sequence number ensures that it is
// executed at most once. It also reveals that another transaction of the account has replaced this one.
func (a *Adapter) deliver(ctx context.Context, tx signed, origin chain.Origin) (chain.Receipt, *comet.TxResult, error) {
	var (
		result  *comet.TxResult
		scanned = tx.timeout - a.timeoutBlocks - 1 // blocks up to this height do not include the transaction
		usedAt  int64                              // height at which the sequence number was first seen as used
	)
	refusal := func(r comet.CheckResult) error {
		refused := &Refusal{Stage: StageCheck, What: "the transaction", Codespace: r.Codespace, Code: r.Code, Log: r.Log, Hash: tx.hash}
		if refused.isSDK(codeInCache) {
			return nil
		}
		return refused.fault()
	}
	receipt, err := chain.Deliver(ctx, a, chain.Delivery{
		InFlight: chain.InFlight{
			Hash: tx.hash, Account: tx.signer, Sequence: tx.sequence,
			From: max(scanned, 0), Until: tx.timeout, Expires: !tx.noTimeoutHeight,
		},
		Broadcast: func(e chain.Endpoint) (bool, error) { return a.Broadcast(ctx, e, tx.raw, refusal) },
		Find: func(e chain.Endpoint, height int64) (*chain.TxResult, error) {
			acc, err := a.operatorAccount(ctx, e, tx.signer)
			if err != nil {
				return nil, err
			}
			result, err = a.FindTx(ctx, e, tx.hash, &scanned, height)
			switch {
			case err != nil || result == nil && acc.sequence <= tx.sequence:
				return nil, err
			case result != nil:
				return &chain.TxResult{Height: result.Height}, nil
			case usedAt == 0:
				usedAt = height
			case height >= usedAt+indexLagBlocks:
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
