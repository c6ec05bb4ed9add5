package cosmos

import (
	"cmp"
	"math/big"

	"github.com/rollcall-dev/rollcall/internal/chain/comet"
)

// This file encodes the staking messages and the transaction that carries them, in protobuf.

const (
	signModeDirect = 1

	urlCreateValidator = "/cosmos.staking.v1beta1.MsgCreateValidator"
	urlDelegate        = "/cosmos.staking.v1beta1.MsgDelegate"
	urlUndelegate      = "/cosmos.staking.v1beta1.MsgUndelegate"
	urlUnjail          = "/cosmos.slashing.v1beta1.MsgUnjail"
	urlEd25519         = "/cosmos.crypto.ed25519.PubKey"
	urlSecp256k1       = "/cosmos.crypto.secp256k1.PubKey"
)

func (s settings) msgCreateValidator(op operator, moniker string, amount *big.Int) message {
	description := message(nil).
		addString(fieldDescriptionMoniker, moniker).
		addString(fieldDescriptionIdentity, s.profile.Identity).
		addString(fieldDescriptionWebsite, s.profile.Website).
		addString(fieldDescriptionSecurityContact, s.profile.SecurityContact).
		addString(fieldDescriptionDetails, s.profile.Details)
	rates := message(nil).
		addString(fieldRatesRate, encodeDec(s.commission.rate)).
		addString(fieldRatesMaxRate, encodeDec(s.commission.maxRate)).
		addString(fieldRatesMaxChangeRate, encodeDec(s.commission.maxChange))
	m := message(nil).
		addMessage(fieldCreateDescription, description).
		addMessage(fieldCreateCommission, rates).
		addString(fieldCreateMinSelfDelegation, s.minSelfDelegation.String()).
		// The delegator address is deprecated since SDK 0.50, but required by earlier versions.
		addString(fieldCreateDelegator, op.account).
		addString(fieldCreateValidator, op.valoper).
		addMessage(fieldCreatePubKey, packAny(urlEd25519, message(nil).addBytes(fieldPubKeyKey, op.consensusKey))).
		addMessage(fieldCreateValue, coin(s.denom, amount))
	return packAny(urlCreateValidator, m)
}

func (s settings) msgDelegate(op operator, amount *big.Int) message {
	return packAny(urlDelegate, s.selfDelegationFields(op, amount))
}

func (s settings) msgUndelegate(op operator, amount *big.Int) message {
	return packAny(urlUndelegate, s.selfDelegationFields(op, amount))
}

// selfDelegationFields encodes a MsgDelegate or a MsgUndelegate, which have the same fields.
func (s settings) selfDelegationFields(op operator, amount *big.Int) message {
	return message(nil).
		addString(fieldDelegateDelegator, op.account).
		addString(fieldDelegateValidator, op.valoper).
		addMessage(fieldDelegateAmount, coin(s.denom, amount))
}

func msgUnjail(op operator) message {
	return packAny(urlUnjail, message(nil).addString(fieldUnjailValidator, op.valoper))
}

// unsignedTx is a transaction before it is signed.
type unsignedTx struct {
	chainID       string
	msgs          []message
	memo          string
	timeoutHeight int64 // last height that may include the transaction
	accountNumber uint64
	sequence      uint64
	keyType       string // type URL of the signer's key; empty for secp256k1
	gas           uint64
	fee           *big.Int // nil or zero for a transaction without a fee
	feeDenom      string
}

// signedTx is a transaction that is ready to be sent.
type signedTx struct {
	raw           []byte
	signature     []byte // the signature, which raw also contains
	hash          string
	signer        string // account address
	sequence      uint64
	timeoutHeight int64
	// noTimeoutHeight is true if the encoded transaction has no timeout height, and so never expires. The field
	// timeoutHeight is then only the height at which the adapter stops waiting for the transaction.
	noTimeoutHeight bool
}

// sign encodes and signs in SIGN_MODE_DIRECT (cosmos.tx.v1beta1.SignDoc).
func (u unsignedTx) sign(op operator) signedTx {
	key := packAny(cmp.Or(u.keyType, urlSecp256k1), message(nil).addBytes(fieldPubKeyKey, op.publicKey))
	body, auth := u.body(), u.authInfo(signerInfo(key, singleMode(signModeDirect), u.sequence))
	signDoc := message(nil).
		addBytes(fieldSignDocBody, body).
		addBytes(fieldSignDocAuthInfo, auth).
		addString(fieldSignDocChainID, u.chainID).
		addUint(fieldSignDocAccountNumber, u.accountNumber)
	signature := op.sign(signDoc)
	tx := signedTxFromBytes(txRaw(body, auth, signature))
	tx.signature, tx.signer, tx.sequence, tx.timeoutHeight = signature, op.account, u.sequence, u.timeoutHeight
	return tx
}

func signedTxFromBytes(raw []byte) signedTx { return signedTx{raw: raw, hash: comet.TxHash(raw)} }

// body encodes a cosmos.tx.v1beta1.TxBody.
func (u unsignedTx) body() (body message) {
	for _, m := range u.msgs {
		body = body.addMessage(fieldBodyMessages, m)
	}
	return body.addString(fieldBodyMemo, u.memo).addUint(fieldBodyTimeoutHeight, uint64(u.timeoutHeight))
}

// authInfo encodes a cosmos.tx.v1beta1.AuthInfo.
func (u unsignedTx) authInfo(signer message) message {
	var fee message
	if u.fee != nil && u.fee.Sign() > 0 {
		fee = fee.addMessage(fieldFeeAmount, coin(u.feeDenom, u.fee))
	}
	return message(nil).addMessage(fieldAuthInfoSignerInfos, signer).addMessage(fieldAuthInfoFee, fee.addUint(fieldFeeGasLimit, u.gas))
}

// txRaw encodes a cosmos.tx.v1beta1.TxRaw. It keeps an empty signature, because a simulation needs one entry per signer.
func txRaw(body, auth message, signature []byte) []byte {
	return message(nil).addBytes(fieldTxRawBody, body).addBytes(fieldTxRawAuthInfo, auth).addMessage(fieldTxRawSignatures, signature)
}
