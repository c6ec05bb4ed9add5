package pocket

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/sha3"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

const (
	typeStake   = "type.googleapis.com/utility.MessageStake"
	typeUnstake = "type.googleapis.com/utility.MessageUnstake"
	// actorValidator is core.ActorType ACTOR_TYPE_VAL.
	actorValidator = 4
)

// Protobuf field numbers.
const (
	// utility.MessageStake
	fieldStakeActorType     = 1
	fieldStakePublicKey     = 2
	fieldStakeChains        = 3
	fieldStakeAmount        = 4
	fieldStakeServiceURL    = 5
	fieldStakeOutputAddress = 6
	fieldStakeSigner        = 7

	// utility.MessageUnstake
	fieldUnstakeActorType = 1
	fieldUnstakeAddress   = 2
	fieldUnstakeSigner    = 3

	// google.protobuf.Any
	fieldAnyTypeURL = 1
	fieldAnyValue   = 2

	// core.Transaction
	fieldTxMessage   = 1
	fieldTxNonce     = 2
	fieldTxSignature = 3

	// core.Signature
	fieldSignaturePublicKey = 1
	fieldSignatureBytes     = 2
)

// signer is an operator's key with its address.
type signer struct {
	private ed25519.PrivateKey
	address []byte
}

// newSigner parses a private key of 128 hex digits: the seed followed by the public key. That public key
// must be the validator's consensus key.
func newSigner(validatorKeys keys.Validator) (signer, error) {
	if validatorKeys.HasRemoteSigner {
		return signer{}, fault.New(fault.Config, "%s holds only the validator's public key, "+
			"but Pocket V1 transactions are signed with the private key", validatorKeys.Source).
			WithAdvice("put the private key in the Secret: this chain does not support remote signers")
	}
	raw := make([]byte, hex.DecodedLen(len(validatorKeys.Operator)))
	defer clear(raw)
	n, err := hex.Decode(raw, validatorKeys.Operator)
	if err != nil || n != ed25519.PrivateKeySize {
		return signer{}, fault.New(fault.Config, "the key in %s is not a Pocket private key", validatorKeys.Source).
			WithAdvice("store 128 hex digits in the Secret: the seed followed by the public key")
	}
	private := ed25519.NewKeyFromSeed(raw[:ed25519.SeedSize])
	public, _ := private.Public().(ed25519.PublicKey)
	if string(private) != string(raw) || !public.Equal(validatorKeys.Consensus) {
		return signer{}, fault.New(fault.Config, "the seed and the public key in %s do not match", validatorKeys.Source)
	}
	return signer{private: private, address: addressOf(public)}, nil
}

// addressOf is the first 20 bytes of the key's SHA-256.
func addressOf(key ed25519.PublicKey) []byte {
	sum := sha256.Sum256(key)
	return sum[:20]
}

// public returns the signer's public key.
func (s signer) public() ed25519.PublicKey {
	p, _ := s.private.Public().(ed25519.PublicKey)
	return p
}

func appendField(buf []byte, fieldNumber protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(buf, fieldNumber, protowire.BytesType), value)
}

// stakeMessage encodes a utility.MessageStake.
func (s signer) stakeMessage(chains []string, amount, serviceURL string) []byte {
	encoded := protowire.AppendVarint(protowire.AppendTag(nil, fieldStakeActorType, protowire.VarintType), actorValidator)
	encoded = appendField(encoded, fieldStakePublicKey, s.public())
	for _, c := range chains {
		encoded = appendField(encoded, fieldStakeChains, []byte(c))
	}
	encoded = appendField(encoded, fieldStakeAmount, []byte(amount))
	encoded = appendField(encoded, fieldStakeServiceURL, []byte(serviceURL))
	encoded = appendField(encoded, fieldStakeOutputAddress, s.address) // payouts go to the validator's own account
	return appendField(encoded, fieldStakeSigner, s.address)
}

// unstakeMessage encodes a utility.MessageUnstake.
func (s signer) unstakeMessage() []byte {
	encoded := protowire.AppendVarint(protowire.AppendTag(nil, fieldUnstakeActorType, protowire.VarintType), actorValidator)
	encoded = appendField(encoded, fieldUnstakeAddress, s.address)
	return appendField(encoded, fieldUnstakeSigner, s.address)
}

// sign encodes a signed core.Transaction. The signature covers the transaction without its signature field.
func (s signer) sign(messageType string, message []byte, nonce uint64) []byte {
	packed := appendField(nil, fieldAnyTypeURL, []byte(messageType))
	packed = appendField(packed, fieldAnyValue, message)
	tx := appendField(nil, fieldTxMessage, packed)
	tx = appendField(tx, fieldTxNonce, []byte(strconv.FormatUint(nonce, 10)))
	signature := appendField(nil, fieldSignaturePublicKey, s.public())
	signature = appendField(signature, fieldSignatureBytes, ed25519.Sign(s.private, tx))
	return appendField(tx, fieldTxSignature, signature)
}

// txHash returns a transaction's hash: SHA3-256, in lowercase hex.
func txHash(tx []byte) string {
	sum := sha3.Sum256(tx)
	return hex.EncodeToString(sum[:])
}

// deriveNonce derives a nonce deterministically, so that a repeated attempt signs the same bytes.
func deriveNonce(parts ...any) uint64 {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", parts))
	return binary.BigEndian.Uint64(sum[:])
}
