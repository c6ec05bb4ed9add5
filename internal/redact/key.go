package redact

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"io"
	"regexp"
	"slices"
	"strings"
)

var (
	// keyPattern matches the forms in which a private key labels itself: PEM and the SDK's armor, an age identity, a file of the SDK's
	// keyring, an Ethereum keystore, and a long value after a name such as priv_key, as in CometBFT's key files.
	keyPattern = regexp.MustCompile(`BEGIN [A-Z0-9 ]*PRIVATE KEY|AGE-SECRET-KEY-1|eyJhbGciOiJQQkVT|"[cC]iphertext"\s*:|` +
		`(?is:(?:priv|private|secret)[_-]?key.{0,120}?[a-z0-9+/]{43})`)
	// A bare value of 32 or 64 bytes may be a hash or a public key too, so only its name shows a private key.
	bareValuePattern = regexp.MustCompile(`^\s*(?:(?:0x)?[0-9a-fA-F]{64}(?:[0-9a-fA-F]{64})?|[A-Za-z0-9+/]{43}=|[A-Za-z0-9+/]{86}==)\s*$`)
	keyNamePattern   = regexp.MustCompile(`(?i)key|secret|seed|priv`)
	encodedPattern   = regexp.MustCompile(`[A-Za-z0-9+/][A-Za-z0-9+/\r\n]{63,}={0,2}`)
)

const (
	// shortestMnemonic is the fewest words that BIP 39 allows.
	shortestMnemonic = 12
	// maxUnpacked bounds what HasKey reads of a compressed file.
	maxUnpacked = 16 << 20
	// maxEncodings is enough for a compressed archive in base64.
	maxEncodings = 2
)

// HasKey reports whether a named file or variable holds a private key or a mnemonic, also in base64 or compressed with gzip.
func HasKey(name string, content []byte) bool {
	isBareKey := bareValuePattern.Match(content) && keyNamePattern.MatchString(name) && !strings.Contains(strings.ToLower(name), "pub")
	return isBareKey || hasKey(content, maxEncodings)
}

func hasKey(content []byte, encodings int) bool {
	if text := string(content); keyPattern.MatchString(text) || withoutMnemonics(text, shortestMnemonic) != text {
		return true
	}
	if encodings == 0 {
		return false
	}
	if archive, err := gzip.NewReader(bytes.NewReader(content)); err == nil {
		unpacked, _ := io.ReadAll(io.LimitReader(archive, maxUnpacked)) // a damaged archive is searched as far as it can be read
		return hasKey(unpacked, encodings-1)
	}
	return slices.ContainsFunc(encodedPattern.FindAll(content, -1), func(encoded []byte) bool {
		decoded, _ := base64.StdEncoding.AppendDecode(nil, encoded) // likewise
		return hasKey(decoded, encodings-1)
	})
}
