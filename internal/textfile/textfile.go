// Package textfile reads the text that users bring, and makes their text safe to print.
package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"

	encoding "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// ErrNotText is the error for binary data, and for UTF-16 without a byte order mark.
var ErrNotText = errors.New("the content is not UTF-8 text; save it as UTF-8")

// Decode returns text as UTF-8 without a byte order mark. It accepts UTF-8, and UTF-16 with such a mark.
func Decode(content []byte) ([]byte, error) {
	text, _, err := transform.Bytes(encoding.BOMOverride(transform.Nop), content)
	if err != nil || !utf8.Valid(text) || bytes.IndexByte(text, 0) >= 0 {
		return nil, ErrNotText
	}
	return text, nil
}

// Read decodes at most maxBytes, and refuses a longer input without reading the rest.
func Read(input io.Reader, maxBytes int) ([]byte, error) {
	content, err := io.ReadAll(io.LimitReader(input, int64(maxBytes)+1))
	if err != nil {
		return nil, err
	}
	if len(content) > maxBytes {
		return nil, fmt.Errorf("it is larger than the limit of %d KiB", maxBytes>>10)
	}
	return Decode(content)
}

// ReadFile is Read for a file.
func ReadFile(path string, maxBytes int) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	return Read(file, maxBytes)
}

// Line returns text without the characters that could move the cursor, hide text or reverse its direction. A line break
// or a tab becomes a space.
func Line(text string) string {
	return strings.Map(func(r rune) rune {
		switch isJoiner := r == '\u200d' || r == '\u200c'; { // some scripts need the zero-width joiner and non-joiner
		case unicode.IsSpace(r):
			return ' '
		case unicode.In(r, unicode.Cf, unicode.Cc) && !isJoiner:
			return -1
		}
		return r
	}, text)
}
