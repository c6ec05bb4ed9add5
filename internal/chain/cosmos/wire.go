package cosmos

import (
	"errors"
	"math/big"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// message builds a protobuf message field by field. SIGN_MODE_DIRECT needs the canonical encoding, so the
// methods omit empty scalars, and callers must add fields in numerical order.
type message []byte

func (m message) bytes(n protowire.Number, b []byte) message {
	if len(b) == 0 {
		return m
	}
	return m.embed(n, b)
}

func (m message) str(n protowire.Number, s string) message { return m.bytes(n, []byte(s)) }

// embed adds an embedded message, even an empty one.
func (m message) embed(n protowire.Number, b message) message {
	return protowire.AppendBytes(protowire.AppendTag(m, n, protowire.BytesType), b)
}

func (m message) uint(n protowire.Number, v uint64) message {
	if v == 0 {
		return m
	}
	return protowire.AppendVarint(protowire.AppendTag(m, n, protowire.VarintType), v)
}

func packAny(typeURL string, value message) message {
	return message(nil).str(fieldAnyTypeURL, typeURL).bytes(fieldAnyValue, value)
}

func coin(denom string, amount *big.Int) message {
	return message(nil).str(fieldCoinDenom, denom).str(fieldCoinAmount, amount.String())
}

var errMalformed = errors.New("malformed protobuf")

// field is one field of a message that was read.
type field struct {
	num    protowire.Number
	typ    protowire.Type
	varint uint64 // for VarintType
	bytes  []byte // for BytesType
}

// forEachField calls visit for each field of a message, in order. It skips wire types other than
// varint and bytes, which the adapter never needs.
func forEachField(raw []byte, visit func(f field) error) error {
	for len(raw) > 0 {
		num, typ, n := protowire.ConsumeTag(raw)
		if n < 0 {
			return errMalformed
		}
		raw = raw[n:]
		f := field{num: num, typ: typ}
		switch typ {
		case protowire.VarintType:
			f.varint, n = protowire.ConsumeVarint(raw)
		case protowire.BytesType:
			f.bytes, n = protowire.ConsumeBytes(raw)
		default:
			n = protowire.ConsumeFieldValue(num, typ, raw)
		}
		if n < 0 {
			return errMalformed
		}
		raw = raw[n:]
		if typ != protowire.VarintType && typ != protowire.BytesType {
			continue
		}
		if err := visit(f); err != nil {
			return err
		}
	}
	return nil
}

// is reports whether the field has the number and the type.
func (f field) is(num protowire.Number, typ protowire.Type) bool { return f.num == num && f.typ == typ }

// bytesField returns a string, bytes or message field. It returns the last of several values, and nil if there is none.
func bytesField(raw []byte, num protowire.Number) (found []byte, err error) {
	err = forEachField(raw, func(f field) error {
		if f.is(num, protowire.BytesType) {
			found = f.bytes
			if found == nil {
				found = []byte{}
			}
		}
		return nil
	})
	return found, err
}

// stringAt returns a parser for a nested string. path has the field number at each level.
func stringAt(path ...protowire.Number) func([]byte) (string, error) {
	return func(raw []byte) (string, error) {
		for _, n := range path {
			var err error
			if raw, err = bytesField(raw, n); err != nil {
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
		case f.is(fieldSeconds, protowire.VarintType):
			seconds = int64(f.varint)
		case f.is(fieldNanos, protowire.VarintType):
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
func decodeInt(b []byte) (*big.Int, error) {
	if n, ok := parseInt(string(b)); ok {
		return n, nil
	}
	return nil, errMalformed
}

// readAmount reads the amount of a Coin.
func readAmount(raw []byte) (amount *big.Int, err error) {
	amount = new(big.Int)
	err = forEachField(raw, func(f field) (err error) {
		if f.is(fieldCoinAmount, protowire.BytesType) {
			amount, err = decodeInt(f.bytes)
		}
		return err
	})
	return amount, err
}
