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
	stake             bool
	key               ed25519.PublicKey // the signer's key
	address, url      string
	amount            uint64
	signed, signature []byte
	hash              string
}

var errWire = errors.New("proto: cannot parse invalid wire-format data")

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

// fields returns a message's length-delimited fields by number. Of a repeated field it keeps the last value.
func fields(raw []byte) (map[protowire.Number][]byte, error) {
	out := map[protowire.Number][]byte{}
	for len(raw) > 0 {
		n, kind, size := protowire.ConsumeTag(raw)
		if size < 0 {
			return nil, errWire
		}
		raw = raw[size:]
		if kind == protowire.BytesType {
			v, size := protowire.ConsumeBytes(raw)
			if size < 0 {
				return nil, errWire
			}
			out[n], raw = v, raw[size:]
			continue
		}
		size = protowire.ConsumeFieldValue(n, kind, raw)
		if size < 0 {
			return nil, errWire
		}
		raw = raw[size:]
	}
	return out, nil
}

// parse reads a core.Transaction.
func parse(raw []byte) (t tx, err error) {
	sum := sha3.Sum256(raw)
	t.hash = hex.EncodeToString(sum[:])
	envelope, err := fields(raw)
	if err != nil {
		return t, err
	}
	packed, err := fields(envelope[fieldTxMessage])
	if err != nil {
		return t, err
	}
	message, err := fields(packed[fieldAnyValue])
	if err != nil {
		return t, err
	}
	signature, err := fields(envelope[fieldTxSignature])
	if err != nil {
		return t, err
	}
	t.key = signature[fieldSignaturePublicKey]
	if len(t.key) != ed25519.PublicKeySize {
		return t, errWire
	}
	t.signature = signature[fieldSignatureBytes]
	for _, n := range []protowire.Number{fieldTxMessage, fieldTxNonce} {
		t.signed = protowire.AppendBytes(protowire.AppendTag(t.signed, n, protowire.BytesType), envelope[n])
	}
	t.address = address(t.key)
	switch {
	case strings.HasSuffix(string(packed[fieldAnyTypeURL]), "utility.MessageStake"):
		t.stake, t.url = true, string(message[fieldStakeServiceURL])
		if t.amount, err = strconv.ParseUint(string(message[fieldStakeAmount]), 10, 63); err != nil {
			return t, errWire
		}
	case strings.HasSuffix(string(packed[fieldAnyTypeURL]), "utility.MessageUnstake"):
	default:
		return t, errWire
	}
	return t, nil
}
