package cosmos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"strconv"

	"github.com/decred/dcrd/dcrec/secp256k1/v4"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file supports operator keys that are kept outside the cluster. The adapter prepares an unsigned transaction, a
// user signs it with the chain's CLI, and the adapter then verifies and sends the signed file.

var _ chain.OfflineSigner = (*Adapter)(nil)

// signatureGasAllowance is added to the gas that an unsigned transaction used in a simulation. It pays for the size,
// verification and storage of up to seven keys and signatures. Seven is the default tx_sig_limit of x/auth.
const signatureGasAllowance = 40_000

// prepareAgainAdvice is the advice for a prepared transaction that can no longer be sent.
var prepareAgainAdvice = remedy.New("%s; it prepares a new transaction if one is still needed", remedy.RunOperationAgain)

// encodeForSimulation encodes a transaction without a signature. A simulation verifies no signature, but it does
// require a sign mode that fits the account's key: single or multisig. The chain does not know the key of an account
// that has never signed, so the transaction then carries a placeholder key.
func (u unsignedTx) encodeForSimulation(acc account) []byte {
	var key message
	mode := singleMode(signModeDirect)
	switch acc.keyTypeURL {
	case "":
		placeholder := secp256k1.PrivKeyFromBytes([]byte{1}).PubKey().SerializeCompressed()
		key = packAny(u.keyType, message(nil).addBytes(fieldPubKeyKey, placeholder))
	case urlMultisig:
		// From SDK 0.55 on, the bit array must have one bit for each key of the multisig, even if no key has signed.
		bits := message(nil).addUint(fieldBitArrayExtraBits, acc.multisigKeys%8).addBytes(fieldBitArrayElems, make([]byte, (acc.multisigKeys+7)/8))
		mode = message(nil).addMessage(fieldModeInfoMulti, message(nil).addMessage(fieldMultiBitArray, bits))
	}
	return txRaw(u.body(), u.authInfo(signerInfo(key, mode, u.sequence)), nil)
}

// prepareOffline builds a planned transaction for offline signing, and returns it in a chain.SignatureRequiredError.
func (a *Adapter) prepareOffline(ctx context.Context, op operator, txPlan plannedTx, origin chain.Origin) error {
	tx, err := a.buildUnsignedTx(ctx, op, txPlan, origin)
	if err != nil {
		return err
	}
	// Collecting signatures can take days, so set no timeout height. The transaction is valid until its sequence is used.
	tx.memo, tx.timeoutHeight = offlineMemo(a.ChainID(), origin), 0
	file, err := tx.toJSON()
	if err != nil {
		return err
	}
	text, err := json.Marshal(file)
	if err != nil {
		return fmt.Errorf("encode the transaction: %w", err)
	}
	fresh := chain.UnsignedTx{
		JSON: string(text), Account: op.account,
		AccountNumber: strconv.FormatUint(tx.accountNumber, 10), Sequence: strconv.FormatUint(tx.sequence, 10),
	}
	if earlier := origin.Offline.Prepared; earlier != nil && a.isStillValid(*earlier, fresh, tx) {
		fresh = *earlier
	}
	return &chain.SignatureRequiredError{UnsignedTx: fresh}
}

// isStillValid reports whether a transaction that was prepared earlier, and that a user might be signing already, can
// still be used. It must have the same messages, account and sequence as the freshly prepared transaction, and its fee
// must meet the current gas price. fresh and freshTx are the same transaction, in JSON and in its internal form.
func (a *Adapter) isStillValid(earlier, fresh chain.UnsignedTx, freshTx unsignedTx) bool {
	tx, changes, err := rebuildPrepared(earlier, freshTx.msgs)
	earlier.JSON = fresh.JSON // compare all fields but the JSON
	if err != nil || changes != "" || earlier != fresh {
		return false
	}
	if freshTx.fee.Sign() == 0 {
		return true
	}
	// Recover the current gas price from the fresh transaction, as fee/gas. The fee was rounded up, so subtract one
	// token first. Otherwise the price would come out too high.
	minPrice := new(big.Rat).SetFrac(new(big.Int).Sub(freshTx.fee, big.NewInt(1)), new(big.Int).SetUint64(freshTx.gas))
	if a.gasPrice == nil { // a queried price can include a safety margin, which the earlier fee need not cover
		minPrice.Quo(minPrice, priceHeadroom)
	}
	return tx.feeDenom == freshTx.feeDenom && tx.fee.Cmp(feeFor(tx.gas, coinPrice{amount: minPrice})) >= 0
}

// rebuildPrepared builds a transaction from msgs and from the memo and fee of a prepared transaction.
// changes describes how the prepared messages differ from msgs; it is empty if they are the same.
func rebuildPrepared(prepared chain.UnsignedTx, msgs []message) (tx unsignedTx, changes string, err error) {
	var file txJSON
	if err := json.Unmarshal([]byte(prepared.JSON), &file); err != nil {
		return tx, "", fmt.Errorf("read the prepared transaction: %w", err)
	}
	tx = file.withMessages(msgs)
	if file, err = tx.toJSON(); err != nil {
		return tx, "", err
	}
	text, err := json.Marshal(file)
	if err != nil {
		return tx, "", fmt.Errorf("encode the transaction: %w", err)
	}
	preparedFields, preparedErr := signedFields([]byte(prepared.JSON))
	rebuiltFields, rebuiltErr := signedFields(text)
	return tx, describeDifferences(preparedFields, rebuiltFields), errors.Join(preparedErr, rebuiltErr)
}

// CheckSigned implements chain.OfflineSigner.
func (a *Adapter) CheckSigned(ctx context.Context, prepared chain.UnsignedTx, content []byte) error {
	_, err := a.checkSigned(ctx, prepared, content)
	return err
}

func (a *Adapter) checkSigned(ctx context.Context, prepared chain.UnsignedTx, content []byte) (*SignedFile, error) {
	file, err := ParseSignedFile(content)
	if err == nil {
		err = file.CheckChainID(a.ChainID())
	}
	if err == nil {
		err = file.CheckMatches(prepared)
	}
	if err != nil {
		return nil, err
	}
	return file, a.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) error {
		switch acc, err := a.queryAccount(ctx, endpoint, prepared.Account); {
		case err != nil:
			return err
		case acc.sequence < file.tx.AuthInfo.Signers[0].Sequence:
			return fault.New(fault.Transient, "%s is behind: it has sequence %d for account %s", endpoint, acc.sequence, prepared.Account)
		case acc.sequence > file.tx.AuthInfo.Signers[0].Sequence:
			return fault.New(fault.Refused, "the transaction is stale, or was already used").
				Because("it is signed for sequence %s, but account %s is now at sequence %d",
					prepared.Sequence, prepared.Account, acc.sequence).
				WithAdvice("%s", prepareAgainAdvice)
		}
		return nil
	})
}

// sendSigned sends a planned transaction with the signatures from the user's signed file. Only the signer's information
// and the signatures are taken from that file, so an edited file cannot put other messages on the chain.
func (a *Adapter) sendSigned(ctx context.Context, op operator, txPlan plannedTx, origin chain.Origin) (chain.Receipt, error) {
	prepared := *origin.Offline.Prepared
	file, err := a.checkSigned(ctx, prepared, origin.Offline.Signed)
	if err != nil {
		return chain.Receipt{}, err
	}
	tx, changes, err := rebuildPrepared(prepared, txPlan.msgs)
	if err != nil {
		return chain.Receipt{}, err
	}
	if changes != "" {
		return chain.Receipt{}, fault.New(fault.Refused, "the transaction is stale").
			Because("the chain or the spec has changed since it was prepared: %s", changes).WithAdvice("%s", prepareAgainAdvice)
	}
	var node chain.Node
	if err := a.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) (err error) {
		node, err = a.Status(ctx, endpoint)
		return err
	}); err != nil {
		return chain.Receipt{}, err
	}
	finalTx := signedTxFromBytes(txRaw(tx.body(), tx.authInfo(file.signer), file.tx.Signatures[0]))
	finalTx.signer, finalTx.sequence = op.account, file.tx.AuthInfo.Signers[0].Sequence
	finalTx.timeoutHeight, finalTx.noTimeoutHeight = node.Height+a.timeoutBlocks, true
	receipt, err := a.deliverAndCheck(ctx, finalTx, txPlan, origin)
	return receipt, a.explainSignedRejection(err, prepared)
}

// explainSignedRejection rewrites the chain's rejection of an offline-signed transaction. The result does not wrap an
// *ABCIError, so that transact does not retry. A retry would need a new signature.
func (a *Adapter) explainSignedRejection(err error, prepared chain.UnsignedTx) error {
	var rejection *ABCIError
	switch {
	case !errors.As(err, &rejection):
		return err
	case rejection.Stage == StageCheck && (rejection.hasSDKCode(codeUnauthorized) || rejection.hasSDKCode(codeInvalidPubKey)):
		return fault.New(fault.Refused, "the signature is for another chain, account or transaction").
			Because("the node did not admit it to its mempool: %s", rejection.Log).
			WithAdvice("sign again with the key of %s and --chain-id %s --account-number %s --sequence %s",
				prepared.Account, a.ChainID(), prepared.AccountNumber, prepared.Sequence)
	}
	report := fault.Describe(err)
	return report.ToError(fault.CodeOf(err)).WithAdvice("%s", remedy.Join("; then ", report.Advice(), prepareAgainAdvice))
}
