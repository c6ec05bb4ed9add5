package redact

import (
	"regexp"
	"strings"
	"unicode"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// MaxLineLength is the maximum length of a result of Line, in bytes. Several lines must fit into a container's
// termination message.
const MaxLineLength = 400

var (
	escapeSequence = regexp.MustCompile(`\x1b\[[0-9;?]*[a-zA-Z]`)
	// labeledCredentialPattern matches a credential after a label such as "token=". Only Line removes these values. The
	// function Text keeps them, because it is applied to Rollcall's own logs, where "token=" is followed by a lock's
	// sequence number and "secret=" by the name of a Secret.
	labeledCredentialPattern = regexp.MustCompile(`(?i)((?:token|secret|pass(?:word|wd|phrase)|(?:api|access|secret|priv|private)[-_]?key)(?: ?= ?|\\?": ?)|` +
		`--[\w-]*(?:token|secret|password|passphrase|api-key) |[-_](?:token|secret): |authorization: \w+ )(?:\\?"[^"]*"|'[^']*'|\S+)`)
	// Go prints a key of type []byte as decimal numbers.
	byteSlicePattern = regexp.MustCompile(`\[(?:\d{1,3} ){31,}\d{1,3}\]`)
)

// Line prepares the output of another process for a message: one line of printable characters, without
// keys and credentials, clipped at MaxLineLength.
func Line(s string) string {
	s = strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, escapeSequence.ReplaceAllString(s, ""))
	s = labeledCredentialPattern.ReplaceAllString(s, "${1}"+Placeholder)
	s = byteSlicePattern.ReplaceAllString(s, Placeholder)
	return fault.Truncate(strings.TrimSpace(Text(s)), MaxLineLength) // clip last, because a truncated key matches no pattern
}
