package keys

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// This file tolerates the ways in which editors and copying change a key file: other text encodings, a second base64
// encoding, and punctuation or numbering in a mnemonic.

// encoding names a text encoding other than plain UTF-8, for an error message.
type encoding string

const (
	encodingUTF8BOM encoding = "UTF-8 with a byte order mark"
	encodingUTF16   encoding = "UTF-16"
)

var byteOrderMark = []byte("\ufeff")

// PlainText converts a file that was saved in UTF-16 or with a byte order mark to plain UTF-8.
func PlainText(content []byte) []byte {
	text, _ := toUTF8(content)
	return text
}

// toUTF8 converts content to UTF-8 without a byte order mark. It also returns the original encoding, which is empty
// if nothing was converted. Keys are ASCII text, so UTF-16 without a byte order mark is recognized by its zero
// bytes.
func toUTF8(content []byte) ([]byte, encoding) {
	if rest, ok := bytes.CutPrefix(content, byteOrderMark); ok {
		return rest, encodingUTF8BOM
	}
	if len(content) < 2 || len(content)%2 != 0 {
		return content, ""
	}
	var order binary.ByteOrder
	switch firstBytes := [2]byte(content); {
	case firstBytes == [2]byte{0xff, 0xfe}, firstBytes[0] != 0 && firstBytes[1] == 0:
		order = binary.LittleEndian
	case firstBytes == [2]byte{0xfe, 0xff}, firstBytes[0] == 0 && firstBytes[1] != 0:
		order = binary.BigEndian
	default:
		return content, ""
	}
	codeUnits := make([]uint16, len(content)/2)
	for i := range codeUnits {
		codeUnits[i] = order.Uint16(content[2*i:])
	}
	return bytes.TrimPrefix([]byte(string(utf16.Decode(codeUnits))), byteOrderMark), encodingUTF16
}

// isEncodedTwice reports whether content is readable text in base64. That happens if a user encodes a Secret's data
// manually, and a tool then encodes it again.
func isEncodedTwice(content []byte) bool {
	withoutSpaces := strings.Join(strings.Fields(string(content)), "")
	decoded, err := base64.StdEncoding.DecodeString(withoutSpaces)
	if err != nil || len(decoded) < 16 || !utf8.Valid(decoded) {
		return false
	}
	return !bytes.ContainsFunc(decoded, func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) })
}

var errEncodedTwice = errors.New("the content is base64-encoded twice; create the Secret with --from-file, or put the text under stringData")

// splitWords returns the words of a mnemonic in lowercase. It ignores commas, quotes, brackets and whitespace. It
// also ignores a numbering of the words, but returns an error if the numbers are not consecutive.
func splitWords(text string) ([]string, error) {
	tokens := strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	var words []string
	var numbers []int
	for _, token := range tokens {
		if n, err := strconv.Atoi(token); err == nil && len(token) <= 2 {
			numbers = append(numbers, n)
			continue
		}
		words = append(words, token)
	}
	if len(numbers) == 0 {
		return words, nil
	}
	for i, n := range numbers {
		if n != numbers[0]+i || numbers[0] > 1 || len(numbers) != len(words) {
			return nil, errors.New("the mnemonic is numbered, but the numbers are not consecutive; write the mnemonic in order, without numbers")
		}
	}
	return words, nil
}
