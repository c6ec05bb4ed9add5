package cosmos

import (
	"errors"
	"math/big"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// This file encodes and decodes protobuf without generated types, so that the adapter works with many versions and
// forks of the Cosmos SDK.

// message builds a protobuf message field by field. SIGN_MODE_DIRECT needs the canonical encoding, so the
// methods omit empty scalars, and callers must add fields in numerical order.
type message []byte

func (m message) addBytes(fieldNumber protowire.Number, value []byte) message {
	if len(value) == 0 {
		return m
	}
	return m.addMessage(fieldNumber, value)
}

func (m message) addString(fieldNumber protowire.Number, value string) message {
	return m.addBytes(fieldNumber, []byte(value))
}

// addMessage adds an embedded message, even an empty one.
func (m message) addMessage(fieldNumber protowire.Number, value message) message {
	return protowire.AppendBytes(protowire.AppendTag(m, fieldNumber, protowire.BytesType), value)
}

func (m message) addUint(fieldNumber protowire.Number, value uint64) message {
	if value == 0 {
		return m
	}
	return protowire.AppendVarint(protowire.AppendTag(m, fieldNumber, protowire.VarintType), value)
}

func packAny(typeURL string, value message) message {
	return message(nil).addString(fieldAnyTypeURL, typeURL).addBytes(fieldAnyValue, value)
}

func coin(denom string, amount *big.Int) message {
	return message(nil).addString(fieldCoinDenom, denom).addString(fieldCoinAmount, amount.String())
}

var errMalformed = errors.New("malformed protobuf")

// field is one field of a message that was read.
type field struct {
	number   protowire.Number
	wireType protowire.Type
	varint   uint64 // for VarintType
	bytes    []byte // for BytesType
}

// forEachField calls visit for each field of a message, in order. It skips wire types other than
// varint and bytes, which the adapter never needs.
func forEachField(raw []byte, visit func(f field) error) error {
	for len(raw) > 0 {
		num, wireType, length := protowire.ConsumeTag(raw)
		if length < 0 {
			return errMalformed
		}
		raw = raw[length:]
		f := field{number: num, wireType: wireType}
		switch wireType {
		case protowire.VarintType:
			f.varint, length = protowire.ConsumeVarint(raw)
		case protowire.BytesType:
			f.bytes, length = protowire.ConsumeBytes(raw)
		default:
			length = protowire.ConsumeFieldValue(num, wireType, raw)
		}
		if length < 0 {
			return errMalformed
		}
		raw = raw[length:]
		if wireType != protowire.VarintType && wireType != protowire.BytesType {
			continue
		}
		if err := visit(f); err != nil {
			return err
		}
	}
	return nil
}

// matches reports whether the field has the number and the type.
func (f field) matches(num protowire.Number, typ protowire.Type) bool {
	return f.number == num && f.wireType == typ
}

// bytesField returns the value of the field num, which must be a string, bytes or a message. If the field occurs several
// times, it returns the last value. If the field is absent, it returns nil.
func bytesField(raw []byte, num protowire.Number) (found []byte, err error) {
	err = forEachField(raw, func(f field) error {
		if f.matches(num, protowire.BytesType) {
			found = f.bytes
			if found == nil {
				found = []byte{}
			}
		}
		return nil
	})
	return found, err
}

// nestedStringParser returns a parser for a nested string. path has the field number at each level.
func nestedStringParser(path ...protowire.Number) func([]byte) (string, error) {
	return func(raw []byte) (string, error) {
		for _, fieldNumber := range path {
			var err error
			if raw, err = bytesField(raw, fieldNumber); err != nil {
				return "", err
			}
		}
		return string(raw), nil
	}
}

// The range of a google.protobuf.Timestamp: the years 1 to 9999.
const (
	minTimestampSeconds = -62135596800
	maxTimestampSeconds = 253402300799
)

// decodeTimestamp reads a google.protobuf.Timestamp.
func decodeTimestamp(raw []byte) (time.Time, error) {
	var seconds, nanos int64
	err := forEachField(raw, func(f field) error {
		switch {
		case f.matches(fieldSeconds, protowire.VarintType):
			seconds = int64(f.varint)
		case f.matches(fieldNanos, protowire.VarintType):
			nanos = int64(f.varint)
		}
		return nil
	})
	validNanos := nanos >= 0 && nanos <= 999_999_999
	validSeconds := seconds >= minTimestampSeconds && seconds <= maxTimestampSeconds
	if err == nil && !(validNanos && validSeconds) {
		err = errMalformed
	}
	return time.Unix(seconds, nanos).UTC(), err
}

// decodeInt decodes an SDK integer, which is encoded as decimal digits.
func decodeInt(digits []byte) (*big.Int, error) {
	if value, ok := parseInt(string(digits)); ok {
		return value, nil
	}
	return nil, errMalformed
}

// readAmount reads the amount of a Coin.
func readAmount(raw []byte) (amount *big.Int, err error) {
	amount = new(big.Int)
	err = forEachField(raw, func(f field) (err error) {
		if f.matches(fieldCoinAmount, protowire.BytesType) {
			amount, err = decodeInt(f.bytes)
		}
		return err
	})
	return amount, err
}
