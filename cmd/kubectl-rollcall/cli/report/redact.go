package report

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strings"

	"github.com/cosmos/go-bip39"
)

const redacted = "[redacted]"

var (
	urlPattern  = regexp.MustCompile(`[a-zA-Z][a-zA-Z0-9+.-]*://[^\s"]+`)
	hostPattern = regexp.MustCompile(`^[a-zA-Z0-9.{}:\[\]_-]*`)
	// A transaction hash has the form of a private key, so only image digests are kept.
	hexPattern = regexp.MustCompile(`(sha256:)?[0-9a-fA-F]{64,}`)
	// 43 characters of base64 encode 32 bytes.
	base64Pattern     = regexp.MustCompile(`[a-zA-Z0-9+/_-]{43,}={0,2}`)
	credentialPattern = regexp.MustCompile(`(?i)((?:password|passphrase|api[-_]?key)\\?"?[=:] ?\\?"?|bearer |AGE-SECRET-KEY-)[^\s"\\]+`)
	// An escaped line break in a log is a separator, not the start of a word.
	wordPattern = regexp.MustCompile(`\\[nrt]|[a-zA-Z]+`)
)

// redactor removes secrets from text. Its elements are values that are known to be secret.
type redactor []string

func (r redactor) text(s string) string {
	for _, secret := range r {
		s = strings.ReplaceAll(s, secret, redacted)
	}
	s = urlPattern.ReplaceAllStringFunc(s, hostOnly)
	s = credentialPattern.ReplaceAllString(s, "${1}"+redacted)
	s = hexPattern.ReplaceAllStringFunc(s, func(match string) string {
		if strings.HasPrefix(match, "sha256:") {
			return match
		}
		return redacted
	})
	s = base64Pattern.ReplaceAllStringFunc(s, func(match string) string {
		if match == strings.ToLower(match) { // a name or a bech32 address
			return match
		}
		return redacted
	})
	return withoutMnemonics(s)
}

// hostOnly removes the user, the path and the query of a URL. Providers put API keys into each.
func hostOnly(url string) string {
	scheme, rest, _ := strings.Cut(url, "://")
	if at := strings.LastIndex(rest, "@"); at >= 0 {
		if strings.ContainsAny(rest[:at], "/?#") { // the password or the path contains @
			return scheme + "://" + redacted
		}
		scheme, rest = scheme+"://"+redacted+"@", rest[at+1:]
	} else {
		scheme += "://"
	}
	host := hostPattern.FindString(rest)
	if strings.Trim(rest[len(host):], `/\,;.)'`) != "" {
		return scheme + host + "/" + redacted
	}
	return scheme + rest
}

// mnemonicWords is the shortest run of BIP 39 words that is removed. Prose rarely has more than four,
// because the list lacks words such as "the" and "is".
const mnemonicWords = 8

func withoutMnemonics(s string) string {
	var out strings.Builder
	copied, start, end, count := 0, 0, 0, 0
	endRun := func() {
		if count >= mnemonicWords {
			out.WriteString(s[copied:start] + redacted)
			copied = end
		}
		count = 0
	}
	for _, at := range wordPattern.FindAllStringIndex(s, -1) {
		word := s[at[0]:at[1]]
		if _, listed := bip39.ReverseWordMap[strings.ToLower(word)]; listed {
			if count == 0 {
				start = at[0]
			}
			count, end = count+1, at[1]
		} else if word[0] != '\\' {
			endRun()
		}
	}
	endRun()
	return out.String() + s[copied:]
}

// jsonString matches a string of a JSON document.
var jsonString = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)

// document redacts each string of a JSON document separately, so that the result is still JSON.
func (r redactor) document(text []byte) []byte {
	return jsonString.ReplaceAllFunc(text, func(quoted []byte) []byte {
		var s string
		var out bytes.Buffer
		encoder := json.NewEncoder(&out)
		encoder.SetEscapeHTML(false)
		if json.Unmarshal(quoted, &s) != nil || encoder.Encode(r.text(s)) != nil {
			return []byte(`"` + redacted + `"`)
		}
		return bytes.TrimSpace(out.Bytes())
	})
}
