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
		str(fieldDescriptionMoniker, moniker).
		str(fieldDescriptionIdentity, s.profile.Identity).
		str(fieldDescriptionWebsite, s.profile.Website).
		str(fieldDescriptionSecurityContact, s.profile.SecurityContact).
		str(fieldDescriptionDetails, s.profile.Details)
	rates := message(nil).
		str(fieldRatesRate, encodeDec(s.commission.rate)).
		str(fieldRatesMaxRate, encodeDec(s.commission.maxRate)).
		str(fieldRatesMaxChangeRate, encodeDec(s.commission.maxChange))
	m := message(nil).
		embed(fieldCreateDescription, description).
		embed(fieldCreateCommission, rates).
		str(fieldCreateMinSelfDelegation, s.minSelf.String()).
		// Deprecated since SDK 0.50, but required by earlier versions.
		str(fieldCreateDelegator, op.account).
		str(fieldCreateValidator, op.valoper).
		embed(fieldCreatePubKey, packAny(urlEd25519, message(nil).bytes(fieldPubKeyKey, op.consensus))).
		embed(fieldCreateValue, coin(s.denom, amount))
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
		str(fieldDelegateDelegator, op.account).
		str(fieldDelegateValidator, op.valoper).
		embed(fieldDelegateAmount, coin(s.denom, amount))
}

func msgUnjail(op operator) message {
	return packAny(urlUnjail, message(nil).str(fieldUnjailValidator, op.valoper))
}

// unsignedTx is a transaction before it is signed.
type unsigned struct {
	chainID  string
	msgs     []message
	memo     string
	timeout  int64  // last height that may include the transaction
	account  uint64 // account number
	sequence uint64
	keyType  string // type URL of the signer's key; empty for secp256k1
	gas      uint64
	fee      *big.Int // nil or zero: none
	feeDenom string
}

// signedTx is a transaction that is ready to be sent.
type signed struct {
	raw       []byte
	signature []byte // a part of raw
	hash      string
	signer    string // account address
	sequence  uint64
	timeout   int64
	// noTimeoutHeight is true if the transaction never expires. timeoutHeight is then not in the transaction, and only
	// ends the adapter's wait.
	noTimeoutHeight bool
}

// sign encodes and signs in SIGN_MODE_DIRECT (cosmos.tx.v1beta1.SignDoc).
func (u unsigned) sign(op operator) signed {
	key := packAny(cmp.Or(u.keyType, urlSecp256k1), message(nil).bytes(fieldPubKeyKey, op.pub))
	body, auth := u.body(), u.authInfo(signerInfo(key, singleMode(signModeDirect), u.sequence))
	signDoc := message(nil).
		bytes(fieldSignDocBody, body).
		bytes(fieldSignDocAuthInfo, auth).
		str(fieldSignDocChainID, u.chainID).
		uint(fieldSignDocAccountNumber, u.account)
	signature := op.sign(signDoc)
	tx := encoded(txRaw(body, auth, signature))
	tx.signature, tx.signer, tx.sequence, tx.timeout = signature, op.account, u.sequence, u.timeout
	return tx
}

func encoded(raw []byte) signed { return signed{raw: raw, hash: comet.Hash(raw)} }

// body encodes a cosmos.tx.v1beta1.TxBody.
func (u unsigned) body() (body message) {
	for _, m := range u.msgs {
		body = body.embed(fieldBodyMessages, m)
	}
	return body.str(fieldBodyMemo, u.memo).uint(fieldBodyTimeoutHeight, uint64(u.timeout))
}

// authInfo encodes a cosmos.tx.v1beta1.AuthInfo.
func (u unsigned) authInfo(signer message) message {
	var fee message
	if u.fee != nil && u.fee.Sign() > 0 {
		fee = fee.embed(fieldFeeAmount, coin(u.feeDenom, u.fee))
	}
	return message(nil).embed(fieldAuthInfoSignerInfos, signer).embed(fieldAuthInfoFee, fee.uint(fieldFeeGasLimit, u.gas))
}

// txRaw encodes a cosmos.tx.v1beta1.TxRaw. It keeps an empty signature, because a simulation needs one entry per signer.
func txRaw(body, auth message, signature []byte) []byte {
	return message(nil).bytes(fieldTxRawBody, body).bytes(fieldTxRawAuthInfo, auth).embed(fieldTxRawSignatures, signature)
}
