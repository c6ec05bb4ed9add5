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

// This file turns planned messages into a transaction: it estimates the gas and the fee, signs, broadcasts, and waits
// for the result.

// indexLagBlocks allows for a node's transaction index, which lags behind the committed state. When the state shows
// that a transaction's sequence number is used, the adapter keeps searching for the transaction for this many blocks.
// Only then does it conclude that a different transaction has used the number.
const indexLagBlocks = 2

// buildUnsignedTx builds a plan's unsigned transaction. It queries the account number and the sequence, and derives
// the gas limit and the fee from a simulation.
func (a *Adapter) buildUnsignedTx(ctx context.Context, op operator, txPlan plannedTx, origin chain.Origin) (unsignedTx, error) {
	tx := unsignedTx{chainID: a.ChainID(), msgs: txPlan.msgs, memo: origin.Memo(), fee: new(big.Int)}
	err := a.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) error {
		var (
			acc      account
			gasPrice coinPrice
			gasUsed  uint64
			node     chain.Node
		)
		err := concurrent.RunAll(
			func() (err error) { tx.keyType, err = a.operatorKeyTypeURL(ctx, endpoint); return err },
			func() (err error) { acc, err = a.operatorAccount(ctx, endpoint, op.account); return err },
			func() (err error) { gasPrice, err = a.currentGasPrice(ctx, endpoint); return err },
			func() (err error) { node, err = a.Status(ctx, endpoint); return err },
		)
		if err != nil {
			return err
		}
		if txPlan.sequence != nil { // if the sequence is outdated, the simulation fails and transact plans again
			acc.sequence = *txPlan.sequence
		}
		tx.accountNumber, tx.sequence, tx.timeoutHeight = acc.number, acc.sequence, node.Height+a.timeoutBlocks
		tx.gas, tx.fee, tx.feeDenom = 0, new(big.Int), gasPrice.denom
		// A simulation does not verify signatures. Without the key, simulate the unsigned transaction, and add an
		// allowance for the gas of the missing signatures.
		raw, extraGas := tx.encodeForSimulation(acc), uint64(signatureGasAllowance)
		if op.key != nil {
			raw, extraGas = tx.sign(op).raw, 0
		}
		if gasUsed, _, err = queryAs(ctx, a, endpoint, pathSimulate, raw, atLatestHeight, parseSimulation); err != nil {
			return err
		}
		tx.gas = scaleGas(gasUsed+extraGas, a.gasAdjustment)
		tx.fee = feeFor(tx.gas, gasPrice)
		return nil
	})
	return tx, err
}

// gasPrice returns the price that the transaction pays for one unit of gas.
func (u unsignedTx) gasPrice() coinPrice {
	return coinPrice{amount: new(big.Rat).SetFrac(u.fee, new(big.Int).SetUint64(u.gas)), denom: u.feeDenom}
}

func scaleGas(gas uint64, factor *big.Rat) uint64 {
	scaled := new(big.Rat).Mul(new(big.Rat).SetInt(new(big.Int).SetUint64(gas)), factor)
	return ceil(scaled).Uint64()
}

// feeFor returns the fee for an amount of gas. It rounds up, because the chain rejects a fee below gas times price.
func feeFor(gas uint64, gasPrice coinPrice) *big.Int {
	return ceil(new(big.Rat).Mul(new(big.Rat).SetInt(new(big.Int).SetUint64(gas)), gasPrice.amount))
}

func ceil(fraction *big.Rat) *big.Int {
	numerator := new(big.Int).Add(fraction.Num(), fraction.Denom())
	return numerator.Sub(numerator, big.NewInt(1)).Quo(numerator, fraction.Denom())
}

// send signs a planned transaction, and waits until a block includes it. doubleGas doubles the gas limit and the fee.
func (a *Adapter) send(ctx context.Context, op operator, txPlan plannedTx, origin chain.Origin, doubleGas bool) (chain.Receipt, error) {
	switch {
	case origin.Offline != nil && origin.Offline.Signed != nil:
		return a.sendSigned(ctx, op, txPlan, origin)
	case origin.Offline != nil:
		return chain.Receipt{}, a.prepareOffline(ctx, op, txPlan, origin)
	case op.key == nil:
		return chain.Receipt{}, fault.New(fault.Config, "%s needs the operator key of %s, which is not in the cluster",
			txPlan.messageNames, op.valoper).
			WithAdvice("store the key in a Secret, or set spec.keys.offline to sign outside the cluster")
	}
	tx, err := a.buildUnsignedTx(ctx, op, txPlan, origin)
	if err != nil {
		return chain.Receipt{}, err
	}
	if doubleGas {
		tx.gas, tx.fee = 2*tx.gas, feeFor(2*tx.gas, tx.gasPrice())
	}
	return a.deliverAndCheck(ctx, tx.sign(op), txPlan, origin)
}

// deliverAndCheck delivers the signed transaction of a plan, and checks its result.
func (a *Adapter) deliverAndCheck(ctx context.Context, tx signedTx, txPlan plannedTx, origin chain.Origin) (chain.Receipt, error) {
	receipt, result, err := a.deliver(ctx, tx, origin)
	if err != nil {
		return chain.Receipt{}, err
	}
	receipt.Effective, receipt.Detail = receipt.Height+comet.ChangeDelay, txPlan.detail
	switch {
	case result.Unknown:
		return chain.Receipt{}, &unknownResultError{receipt}
	case result.Code != 0:
		return chain.Receipt{}, (&ABCIError{
			Stage: StageBlock, Subject: txPlan.messageNames, Codespace: result.Codespace, Code: result.Code, Log: result.Log,
			Hash: receipt.Hash, Height: result.Height, GasUsed: result.GasUsed,
		}).toFault()
	}
	return receipt, nil
}

// deliver broadcasts a signed transaction, and waits for its result. The chain executes the transaction at most once,
// because of its sequence number. If a different transaction of the account uses that number first, deliver returns a
// wrong-sequence error.
func (a *Adapter) deliver(ctx context.Context, tx signedTx, origin chain.Origin) (chain.Receipt, *comet.TxResult, error) {
	var (
		result         *comet.TxResult
		scannedHeight  = tx.timeoutHeight - a.timeoutBlocks - 1 // blocks up to this height do not include the transaction
		sequenceUsedAt int64                                    // height at which the sequence number was first seen as used
	)
	toError := func(check comet.CheckTxResult) error {
		rejection := &ABCIError{Stage: StageCheck, Subject: "the transaction", Codespace: check.Codespace, Code: check.Code, Log: check.Log, Hash: tx.hash}
		if rejection.hasSDKCode(codeInCache) {
			return nil
		}
		return rejection.toFault()
	}
	receipt, err := chain.Deliver(ctx, a, chain.Delivery{
		InFlightTx: chain.InFlightTx{
			Hash: tx.hash, Account: tx.signer, Sequence: tx.sequence,
			From: max(scannedHeight, 0), Until: tx.timeoutHeight, Expires: !tx.noTimeoutHeight,
		},
		Broadcast:     func(endpoint chain.Endpoint) (bool, error) { return a.Broadcast(ctx, endpoint, tx.raw, toError) },
		Backlog:       func(endpoint chain.Endpoint) (int64, error) { return a.MempoolSize(ctx, endpoint) },
		TimeoutOption: "txTimeoutBlocks",
		Find: func(endpoint chain.Endpoint, height int64) (*chain.TxResult, error) {
			acc, err := a.operatorAccount(ctx, endpoint, tx.signer)
			if err != nil {
				return nil, err
			}
			result, err = a.FindTx(ctx, endpoint, tx.hash, &scannedHeight, height)
			switch {
			case err != nil || result == nil && acc.sequence <= tx.sequence:
				return nil, err
			case result != nil:
				return &chain.TxResult{Height: result.Height}, nil
			case sequenceUsedAt == 0:
				sequenceUsedAt = height
			case height >= sequenceUsedAt+indexLagBlocks:
				return &chain.TxResult{Err: toError(comet.CheckTxResult{
					Codespace: codespaceSDK, Code: codeWrongSequence,
					Log: fmt.Sprintf("account sequence was used by another transaction: expected %d, got %d", acc.sequence, tx.sequence),
				})}, nil
			}
			return nil, nil
		},
	}, origin)
	return receipt, result, err
}
