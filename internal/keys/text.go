package keys

import (
	"bytes"
	"encoding/base64"
	"errors"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// This file tolerates the ways in which editors and copying change a key file: a second base64 encoding,
// and punctuation or numbering in a mnemonic.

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
