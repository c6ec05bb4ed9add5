package cometbft

import (
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

const (
	// updateTxPrefix starts a transaction that changes the set.
	updateTxPrefix = "val="
	// keyType names the type of the public key in such a transaction.
	keyType = "ed25519"
	// maxPower is the maximum total voting power (CometBFT's types.MaxTotalVotingPower).
	maxPower = int64(1<<63-1) / 8
)

// Protobuf field numbers.
const (
	fieldUpdatePubKey = 1 // tendermint.abci.ValidatorUpdate
	fieldUpdatePower  = 2 // tendermint.abci.ValidatorUpdate
	fieldKeyEd25519   = 1 // tendermint.crypto.PublicKey
)

// amountPattern matches a voting power such as 100 or 100power.
var amountPattern = regexp.MustCompile(`^([0-9]{1,19})(?:power)?$`)

// updateTx returns the transaction that sets a key's power. Nodes reject a duplicate transaction, so a
// repeated change needs other bytes: zeros is the number of leading zeros before the power.
func updateTx(key ed25519.PublicKey, power int64, zeros int) []byte {
	return fmt.Appendf(nil, "%s%s!%s!%s%d", updateTxPrefix, keyType, base64.StdEncoding.EncodeToString(key), strings.Repeat("0", zeros), power)
}

// isUpdateOf reports whether the application would treat a transaction as an update of the key's power.
func isUpdateOf(tx []byte, key ed25519.PublicKey) bool {
	rest, ok := strings.CutPrefix(string(tx), updateTxPrefix)
	if !ok {
		return false
	}
	parts := strings.Split(rest, "!")
	if len(parts) != 3 {
		return false
	}
	raw, err := base64.StdEncoding.DecodeString(parts[1])
	return err == nil && ed25519.PublicKey(raw).Equal(key)
}

// parsePower reads a power in decimal digits, with or without the unit "power".
func parsePower(amount string) (int64, error) {
	match := amountPattern.FindStringSubmatch(strings.TrimSpace(amount))
	if match == nil {
		return 0, fault.New(fault.Config, "stake amount %q is not a voting power", amount).WithAdvice("use the form 100 or 100power")
	}
	power, err := strconv.ParseInt(match[1], 10, 64)
	if err != nil || power == 0 || power > maxPower {
		return 0, fault.New(fault.Config, "stake amount %q is not a voting power from 1 to %d", amount, maxPower)
	}
	return power, nil
}

var errNotAnUpdate = errors.New("not a validator update")

// parseUpdate decodes a validator as kvstore stores it: a length-prefixed tendermint.abci.ValidatorUpdate.
// An empty value means that there is no such validator, and gives power 0.
func parseUpdate(value []byte) (key ed25519.PublicKey, power int64, err error) {
	if len(value) == 0 {
		return nil, 0, nil
	}
	body, length := protowire.ConsumeBytes(value)
	if length != len(value) {
		return nil, 0, errNotAnUpdate
	}
	for len(body) > 0 {
		number, wireType, length := protowire.ConsumeTag(body)
		if length < 0 {
			return nil, 0, errNotAnUpdate
		}
		body = body[length:]
		switch {
		case number == fieldUpdatePubKey && wireType == protowire.BytesType:
			var pub []byte
			pub, length = protowire.ConsumeBytes(body)
			if length > 0 {
				key = parsePublicKey(pub)
			}
		case number == fieldUpdatePower && wireType == protowire.VarintType:
			var rawPower uint64
			rawPower, length = protowire.ConsumeVarint(body)
			power = int64(rawPower)
		default:
			length = protowire.ConsumeFieldValue(number, wireType, body)
		}
		if length < 0 {
			return nil, 0, errNotAnUpdate
		}
		body = body[length:]
	}
	if len(key) != ed25519.PublicKeySize || power < 1 || power > maxPower {
		return nil, 0, errNotAnUpdate
	}
	return key, power, nil
}

// parsePublicKey reads a tendermint.crypto.PublicKey, nil if it isn't ed25519.
func parsePublicKey(raw []byte) ed25519.PublicKey {
	number, wireType, tagLength := protowire.ConsumeTag(raw)
	if tagLength < 0 || number != fieldKeyEd25519 || wireType != protowire.BytesType {
		return nil
	}
	key, keyLength := protowire.ConsumeBytes(raw[tagLength:])
	if keyLength < 0 || tagLength+keyLength != len(raw) {
		return nil
	}
	return key
}
