// Package redact removes keys and credentials from text. It works by patterns, so it cannot recognize
// an arbitrary password that has no label.
package redact

import (
	"regexp"
	"strings"

	"github.com/cosmos/go-bip39"
)

// Placeholder replaces what is removed.
const Placeholder = "[redacted]"

var (
	urlPattern  = regexp.MustCompile(`[a-zA-Z][a-zA-Z0-9+.-]*://[^\s"]+`)
	hostPattern = regexp.MustCompile(`^[a-zA-Z0-9.{}:\[\]_-]*`)
	// A transaction hash cannot be distinguished from a private key, so all long hex strings are removed except
	// image digests.
	hexPattern = regexp.MustCompile(`(sha256:)?[0-9a-fA-F]{64,}`)
	// A key has at least 32 bytes, which are 43 characters in base64.
	base64Pattern     = regexp.MustCompile(`[a-zA-Z0-9+/_-]{43,}={0,2}`)
	credentialPattern = regexp.MustCompile(`(?i)((?:password|passphrase|api[-_]?key)\\?"?[=:] ?\\?"?|bearer |AGE-SECRET-KEY-)[^\s"\\]+`)
	// wordPattern also matches escapes such as \n, so that their letter is not taken for the start of the next word.
	wordPattern = regexp.MustCompile(`\\[nrt]|[a-zA-Z]+`)
)

// Text removes keys, mnemonics, passwords and the credentials of URLs.
func Text(s string) string {
	s = urlPattern.ReplaceAllStringFunc(s, hostOnly)
	s = credentialPattern.ReplaceAllString(s, "${1}"+Placeholder)
	s = hexPattern.ReplaceAllStringFunc(s, func(match string) string {
		if strings.HasPrefix(match, "sha256:") {
			return match
		}
		return Placeholder
	})
	s = base64Pattern.ReplaceAllStringFunc(s, func(match string) string {
		if match == strings.ToLower(match) { // lowercase text is a name or a bech32 address, not base64
			return match
		}
		return Placeholder
	})
	return withoutMnemonics(s, minMnemonicWords)
}

// hostOnly removes the user, the path and the query of a URL. Providers put API keys into any of these parts.
func hostOnly(url string) string {
	scheme, rest, _ := strings.Cut(url, "://")
	if at := strings.LastIndex(rest, "@"); at >= 0 {
		if strings.ContainsAny(rest[:at], "/?#") { // the password or the path contains @
			return scheme + "://" + Placeholder
		}
		scheme, rest = scheme+"://"+Placeholder+"@", rest[at+1:]
	} else {
		scheme += "://"
	}
	host := hostPattern.FindString(rest)
	if strings.Trim(rest[len(host):], `/\,;.)'`) != "" {
		return scheme + host + "/" + Placeholder
	}
	return scheme + rest
}

// minMnemonicWords is how many consecutive words from the BIP 39 word list count as a mnemonic. Prose rarely has more
// than four such words in a row, because that list lacks words such as "the" and "is".
const minMnemonicWords = 8

// withoutMnemonics replaces each run of at least minWords BIP 39 words with Placeholder.
func withoutMnemonics(s string, minWords int) string {
	var out strings.Builder
	copied := 0                            // how many bytes of s have been handled
	runStart, runEnd, runLength := 0, 0, 0 // the current run of BIP 39 words
	endRun := func() {
		if runLength >= minWords {
			out.WriteString(s[copied:runStart] + Placeholder)
			copied = runEnd
		}
		runLength = 0
	}
	for _, bounds := range wordPattern.FindAllStringIndex(s, -1) {
		word := s[bounds[0]:bounds[1]]
		if _, isMnemonicWord := bip39.ReverseWordMap[strings.ToLower(word)]; isMnemonicWord {
			if runLength == 0 {
				runStart = bounds[0]
			}
			runLength++
			runEnd = bounds[1]
		} else if word[0] != '\\' {
			endRun()
		}
	}
	endRun()
	return out.String() + s[copied:]
}
