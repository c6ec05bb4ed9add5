package comet

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// Protobuf field numbers of tendermint.types.SimpleValidator and tendermint.crypto.PublicKey.
const (
	fieldValidatorPubKey = 1
	fieldValidatorPower  = 2

	fieldKeyEd25519   = 1
	fieldKeySecp256k1 = 2
)

var errUnhashable = errors.New("unknown key type")

// hashSet computes a header's validators_hash: the RFC 6962 Merkle root over the SimpleValidator of each
// member, in the set's order. It returns errUnhashable for key types other than ed25519 and secp256k1.
func hashSet(members []typedMember) (string, error) {
	leaves := make([][]byte, len(members))
	for i, m := range members {
		var field protowire.Number
		switch m.keyType {
		case keyEd25519:
			field = fieldKeyEd25519
		case keySecp256k1:
			field = fieldKeySecp256k1
		default:
			return "", errUnhashable
		}
		key := protowire.AppendBytes(protowire.AppendTag(nil, field, protowire.BytesType), m.PubKey)
		leaf := protowire.AppendBytes(protowire.AppendTag(nil, fieldValidatorPubKey, protowire.BytesType), key)
		leaf = protowire.AppendVarint(protowire.AppendTag(leaf, fieldValidatorPower, protowire.VarintType), uint64(m.Power))
		leaves[i] = leaf
	}
	return strings.ToUpper(hex.EncodeToString(merkleRoot(leaves))), nil
}

// merkleRoot computes the root of an RFC 6962 tree, which prefixes a leaf with the byte 0 and an inner node with the
// byte 1.
func merkleRoot(leaves [][]byte) []byte {
	switch len(leaves) {
	case 0:
		sum := sha256.Sum256(nil)
		return sum[:]
	case 1:
		sum := sha256.Sum256(append([]byte{0}, leaves[0]...))
		return sum[:]
	}
	// The left side holds the largest power of two below the number of leaves.
	split := 1
	for split*2 < len(leaves) {
		split *= 2
	}
	inner := append([]byte{1}, merkleRoot(leaves[:split])...)
	sum := sha256.Sum256(append(inner, merkleRoot(leaves[split:])...))
	return sum[:]
}
