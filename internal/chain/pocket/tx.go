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

// signer is an operator's key with its address.
type signer struct {
	private ed25519.PrivateKey
	address []byte
}

// newSigner reads a private key of 128 hex digits, seed and public half, whose
// public half must be the validator's consensus key.
func newSigner(k keys.Validator) (signer, error) {
	if k.Remote {
		return signer{}, fault.New(fault.Config, "%s holds only the validator's public key, "+
			"but Pocket V1 transactions are signed with the private key", k.Source).
			Hint("put the private key in the Secret: this chain does not support remote signers")
	}
	raw := make([]byte, hex.DecodedLen(len(k.Operator)))
	defer clear(raw)
	n, err := hex.Decode(raw, k.Operator)
	if err != nil || n != ed25519.PrivateKeySize {
		return signer{}, fault.New(fault.Config, "the key in %s is not a Pocket private key", k.Source).
			Hint("store 128 hex digits in the Secret: the seed followed by the public key")
	}
	private := ed25519.NewKeyFromSeed(raw[:ed25519.SeedSize])
	public, _ := private.Public().(ed25519.PublicKey)
	if string(private) != string(raw) || !public.Equal(k.Consensus) {
		return signer{}, fault.New(fault.Config, "the seed and the public key in %s do not match", k.Source)
	}
	return signer{private: private, address: address(public)}, nil
}

// address is the first 20 bytes of the key's SHA-256.
func address(key ed25519.PublicKey) []byte {
	sum := sha256.Sum256(key)
	return sum[:20]
}

// public is the public half.
func (s signer) public() ed25519.PublicKey {
	p, _ := s.private.Public().(ed25519.PublicKey)
	return p
}

func field(b []byte, n protowire.Number, v []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(b, n, protowire.BytesType), v)
}

// stakeMessage is a utility.MessageStake.
func (s signer) stakeMessage(chains []string, amount, serviceURL string) []byte {
	m := protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), actorValidator)
	m = field(m, 2, s.public())
	for _, c := range chains {
		m = field(m, 3, []byte(c))
	}
	m = field(m, 4, []byte(amount))
	m = field(m, 5, []byte(serviceURL))
	m = field(m, 6, s.address) // what comes out of the stake goes to the validator's own account
	return field(m, 7, s.address)
}

// unstakeMessage is a utility.MessageUnstake.
func (s signer) unstakeMessage() []byte {
	m := protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), actorValidator)
	return field(field(m, 2, s.address), 3, s.address)
}

// sign makes a core.Transaction. What is signed is the transaction without its
// signature.
func (s signer) sign(messageType string, message []byte, nonce uint64) []byte {
	packed := field(field(nil, 1, []byte(messageType)), 2, message)
	tx := field(field(nil, 1, packed), 2, []byte(strconv.FormatUint(nonce, 10)))
	signature := field(field(nil, 1, s.public()), 2, ed25519.Sign(s.private, tx))
	return field(tx, 3, signature)
}

// hash is how nodes know a transaction: SHA3-256, lowercase hex.
func hash(tx []byte) string {
	sum := sha3.Sum256(tx)
	return hex.EncodeToString(sum[:])
}

// nonce makes the same number of the same parts.
func nonce(parts ...any) uint64 {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", parts))
	return binary.BigEndian.Uint64(sum[:])
}
