package standin

import (
	"crypto/ed25519"
	"crypto/sha3"
	"encoding/hex"
	"errors"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// tx is a stake or an unstake of a validator.
type tx struct {
	isStake              bool
	key                  ed25519.PublicKey // the signer's key
	address, url         string
	amount               uint64
	signBytes, signature []byte
	hash                 string
}

var errInvalidWireFormat = errors.New("proto: cannot parse invalid wire-format data")

// Protobuf field numbers.
const (
	// core.Transaction
	fieldTxMessage   = 1
	fieldTxNonce     = 2
	fieldTxSignature = 3

	// google.protobuf.Any
	fieldAnyTypeURL = 1
	fieldAnyValue   = 2

	// core.Signature
	fieldSignaturePublicKey = 1
	fieldSignatureBytes     = 2

	// utility.MessageStake
	fieldStakeAmount     = 4
	fieldStakeServiceURL = 5
)

// parseFields returns a message's length-delimited fields by number. Of a repeated field it keeps the last value.
func parseFields(raw []byte) (map[protowire.Number][]byte, error) {
	values := map[protowire.Number][]byte{}
	for len(raw) > 0 {
		fieldNumber, wireType, size := protowire.ConsumeTag(raw)
		if size < 0 {
			return nil, errInvalidWireFormat
		}
		raw = raw[size:]
		if wireType == protowire.BytesType {
			value, size := protowire.ConsumeBytes(raw)
			if size < 0 {
				return nil, errInvalidWireFormat
			}
			values[fieldNumber], raw = value, raw[size:]
			continue
		}
		size = protowire.ConsumeFieldValue(fieldNumber, wireType, raw)
		if size < 0 {
			return nil, errInvalidWireFormat
		}
		raw = raw[size:]
	}
	return values, nil
}

// parseTx reads a core.Transaction.
func parseTx(raw []byte) (parsed tx, err error) {
	sum := sha3.Sum256(raw)
	parsed.hash = hex.EncodeToString(sum[:])
	envelope, err := parseFields(raw)
	if err != nil {
		return parsed, err
	}
	packed, err := parseFields(envelope[fieldTxMessage])
	if err != nil {
		return parsed, err
	}
	message, err := parseFields(packed[fieldAnyValue])
	if err != nil {
		return parsed, err
	}
	signature, err := parseFields(envelope[fieldTxSignature])
	if err != nil {
		return parsed, err
	}
	parsed.key = signature[fieldSignaturePublicKey]
	if len(parsed.key) != ed25519.PublicKeySize {
		return parsed, errInvalidWireFormat
	}
	parsed.signature = signature[fieldSignatureBytes]
	for _, fieldNumber := range []protowire.Number{fieldTxMessage, fieldTxNonce} {
		parsed.signBytes = protowire.AppendBytes(protowire.AppendTag(parsed.signBytes, fieldNumber, protowire.BytesType), envelope[fieldNumber])
	}
	parsed.address = address(parsed.key)
	switch {
	case strings.HasSuffix(string(packed[fieldAnyTypeURL]), "utility.MessageStake"):
		parsed.isStake, parsed.url = true, string(message[fieldStakeServiceURL])
		if parsed.amount, err = strconv.ParseUint(string(message[fieldStakeAmount]), 10, 63); err != nil {
			return parsed, errInvalidWireFormat
		}
	case strings.HasSuffix(string(packed[fieldAnyTypeURL]), "utility.MessageUnstake"):
	default:
		return parsed, errInvalidWireFormat
	}
	return parsed, nil
}
