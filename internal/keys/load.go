package keys

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/textfile"

	"github.com/cosmos/go-bip39"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

// This file parses a validator's keys from the entries of a Kubernetes Secret. Its errors explain common mistakes, and
// never quote a key.

const (
	// typePublic and typePrivate are the type names of an ed25519 key pair in CometBFT's key file.
	typePublic  = "tendermint/PubKeyEd25519"
	typePrivate = "tendermint/PrivKeyEd25519"

	// addressLen is the length of a consensus address in bytes.
	addressLen = 20

	// maxEntrySize is the size limit of an entry. A key file has about 350 bytes.
	maxEntrySize = 64 << 10
)

// Entries names the entries (the data keys) of a validator's Kubernetes Secret.
type Entries struct {
	// Consensus names the entry with CometBFT's key file (priv_validator_key.json).
	Consensus string
	// Public optionally names the entry with the public consensus key, for a validator with a remote signer. It is used
	// if the Secret has no entry with the private key.
	Public string
	// Operator names the entry with a BIP39 mnemonic or a secp256k1 private key in hex. It is empty if validators
	// have no operator key.
	Operator string
}

// String lists the required entries, for an error message.
func (entries Entries) String() string {
	if entries.Operator == "" {
		return entries.Consensus
	}
	return entries.Consensus + " and " + entries.Operator
}

// Load reads a validator's keys from a Secret's data. source names the Secret in errors, and ordinal is the validator's
// number in its network. All problems are reported together, as one fault.Config error.
func Load(secretData map[string][]byte, source string, ordinal int, entries Entries) (Validator, error) {
	v := Validator{Ordinal: ordinal, Source: source}
	var problems []string
	read := func(entry string, parse func([]byte) error) {
		if err := readEntry(secretData, entry, parse); err != nil {
			problems = append(problems, err.Error())
		}
	}
	_, hasPrivate := secretData[entries.Consensus]
	publicContent, hasPublic := secretData[entries.Public]
	v.HasRemoteSigner = hasPublic && !hasPrivate
	if v.HasRemoteSigner {
		read(entries.Public, func(content []byte) (err error) {
			v.Consensus, err = ParsePublic(content)
			return err
		})
	} else {
		read(entries.Consensus, func(content []byte) (err error) {
			v.Consensus, err = ParseConsensus(content)
			// If the Secret also has the entry with the public key, the two keys must match. Content that does not
			// parse as a key is ignored, because a user may keep something else under that name.
			key, publicErr := ParsePublic(publicContent)
			hasPublicKey := hasPublic && publicErr == nil
			if err == nil && hasPublicKey && !v.Consensus.Equal(key) {
				return fmt.Errorf("holds a different key than entry %s; remove the entry that is not the validator's key", entries.Public)
			}
			return err
		})
	}
	if entries.Operator != "" {
		read(entries.Operator, func(content []byte) (err error) {
			v.Operator, err = ParseOperator(content)
			return err
		})
	}
	if problems == nil {
		return v, nil
	}
	err := fault.New(fault.Config, "load keys: %s %s", source, strings.Join(problems, "; "))
	if !hasPrivate && !hasPublic && entries.Public != "" {
		return Validator{}, err.WithAdvice("store the validator's own %s in the Secret; "+
			"if a remote signer holds the consensus key, use %s instead of %s", entries, entries.Public, entries.Consensus)
	}
	return Validator{}, err.WithAdvice("store the validator's own %s in the Secret", entries)
}

// LoadOperator reads only the operator key from a Secret's data. Its error is a fault.Config.
func LoadOperator(secretData map[string][]byte, source, entry string) (key Secret, err error) {
	err = readEntry(secretData, entry, func(content []byte) (err error) {
		key, err = ParseOperator(content)
		return err
	})
	if err != nil {
		return nil, fault.New(fault.Config, "load the operator key: %s %w", source, err).
			WithAdvice("store the operator's mnemonic or private key in that entry")
	}
	return key, nil
}

// readEntry passes an entry of a Secret to parse. It returns an error if the entry is missing, empty or too large.
func readEntry(secretData map[string][]byte, entry string, parse func([]byte) error) (err error) {
	switch content, ok := secretData[entry]; {
	case !ok:
		err = errors.New("missing")
	case len(bytes.TrimSpace(content)) == 0:
		err = errors.New("empty")
	case len(content) > maxEntrySize:
		err = fmt.Errorf("longer than %d bytes", maxEntrySize)
	default:
		err = parse(content)
	}
	if err != nil {
		return fmt.Errorf("entry %s: %w", entry, err)
	}
	return nil
}

// ParseConsensus returns the public key of a priv_validator_key.json, or of an ed25519 private key in hex (128
// digits: the seed and the public key). It checks that the private key, the public key and the address match,
// because a node signs with the private key whatever the other fields contain.
func ParseConsensus(content []byte) (ed25519.PublicKey, error) {
	const errPrefix = "not a CometBFT key file: "
	type key struct {
		Type  string `json:"type"`
		Value []byte `json:"value"`
	}
	var file struct {
		Address string `json:"address"`
		Public  key    `json:"pub_key"`
		Private key    `json:"priv_key"`
	}
	if public, ok := parseHexKey(content); ok {
		return public, nil
	}
	// The decoder's error is not wrapped, because it may quote the key.
	if err := json.Unmarshal(content, &file); err != nil {
		return nil, errors.New(errPrefix + explainInvalidJSON(content, err))
	}
	defer clear(file.Private.Value)
	for i, keyType := range []string{file.Public.Type, file.Private.Type} {
		if slices.Contains(unsupportedTypes, keyType) {
			return nil, fmt.Errorf("%s.type is %s, but only ed25519 keys are supported", []string{"pub_key", "priv_key"}[i], keyType)
		}
	}
	switch {
	case file.Public.Type == "" && file.Private.Type == typePrivate:
		return nil, errors.New(errPrefix + "pub_key.type is missing, as in a node_key.json; the key that signs blocks is in priv_validator_key.json")
	case file.Public.Type != typePublic:
		return nil, errors.New(errPrefix + "pub_key.type is not " + typePublic)
	case file.Private.Type != typePrivate:
		return nil, errors.New(errPrefix + "priv_key.type is not " + typePrivate)
	case len(file.Public.Value) != ed25519.PublicKeySize:
		return nil, fmt.Errorf(errPrefix+"pub_key.value has %d bytes instead of %d", len(file.Public.Value), ed25519.PublicKeySize)
	case len(file.Private.Value) != ed25519.PrivateKeySize:
		return nil, fmt.Errorf(errPrefix+"priv_key.value has %d bytes instead of %d", len(file.Private.Value), ed25519.PrivateKeySize)
	}
	private := ed25519.NewKeyFromSeed(file.Private.Value[:ed25519.SeedSize])
	defer clear(private)
	if !bytes.Equal(private, file.Private.Value) || !bytes.Equal(private[ed25519.SeedSize:], file.Public.Value) {
		return nil, errors.New(errPrefix + "priv_key does not match pub_key")
	}
	if !strings.EqualFold(file.Address, Address(file.Public.Value)) {
		return nil, errors.New(errPrefix + "address does not match pub_key")
	}
	return file.Public.Value, nil
}

// unsupportedTypes are the CometBFT key types other than ed25519, which some chains use.
var unsupportedTypes = []string{
	"tendermint/PubKeySecp256k1", "tendermint/PrivKeySecp256k1", "tendermint/PubKeySr25519", "tendermint/PrivKeySr25519",
	"cometbft/PubKeySecp256k1eth", "cometbft/PrivKeySecp256k1eth", "cometbft/PubKeyBls12_381", "cometbft/PrivKeyBls12_381",
	"cometbft/PubKeyMlDsa65", "cometbft/PrivKeyMlDsa65",
}

// explainInvalidJSON describes why a key file cannot be parsed. Such a file is rejected rather than repaired,
// because the validator's node reads the same file and would fail on it.
func explainInvalidJSON(content []byte, err error) string {
	text, notText := textfile.Decode(content)
	switch _, isHexKey := parseHexKey(bytes.TrimPrefix(bytes.TrimSpace(text), []byte("0x"))); {
	case notText != nil:
		return notText.Error()
	case !bytes.Equal(text, content):
		return "the file has a byte order mark, which a node cannot read; save it as UTF-8 without that mark"
	case isHexKey:
		return "the key has a 0x prefix; remove the prefix"
	case isEncodedTwice(text):
		return errEncodedTwice.Error()
	case bytes.ContainsAny(text, "\u201c\u201d\u201e\u2018\u2019"):
		return "the file has typographic quotes, as inserted by text editors; copy the original file"
	case bytes.ContainsAny(text, "\u00a0\u200b\u202f\ufeff"):
		return "the file has non-breaking or invisible spaces, as inserted by web pages and text editors; copy the original file"
	}
	var syntax *json.SyntaxError
	if errors.As(err, &syntax) && bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) {
		line := 1 + bytes.Count(text[:min(int(syntax.Offset), len(text))], []byte("\n"))
		return fmt.Sprintf("invalid JSON at line %d; check for a stray comma or a comment", line)
	}
	return "the content is not JSON in the expected format"
}

// parseHexKey returns the public key of an ed25519 private key in hex (128 digits: the seed and the public key).
// Pocket Network's LocalNet stores validator keys in this format.
func parseHexKey(content []byte) (ed25519.PublicKey, bool) {
	raw, err := hex.DecodeString(string(bytes.TrimSpace(content)))
	defer clear(raw)
	if err != nil || len(raw) != ed25519.PrivateKeySize {
		return nil, false
	}
	private := ed25519.NewKeyFromSeed(raw[:ed25519.SeedSize])
	defer clear(private)
	if !bytes.Equal(private, raw) {
		return nil, false
	}
	return bytes.Clone(private[ed25519.SeedSize:]), true
}

// Address returns the consensus address of a public key as CometBFT shows it:
// the first 20 bytes of its SHA-256, in uppercase hex.
func Address(pub ed25519.PublicKey) string {
	sum := sha256.Sum256(pub)
	return strings.ToUpper(hex.EncodeToString(sum[:addressLen]))
}

// ParseOperator parses an operator key, and returns it in the format of Validator.Operator. It accepts a BIP39
// mnemonic of 12, 15, 18, 21 or 24 English words, or a private key in hex with an optional 0x prefix. The hex key
// has 64 digits, or 128 for an ed25519 key with its public part. Punctuation, numbered words and UTF-16 are
// tolerated (see splitWords and textfile.Decode).
//
// It verifies a mnemonic's checksum. The caller must check that a hex key is valid for its curve.
func ParseOperator(content []byte) (Secret, error) {
	const errPrefix = "not an operator key: "
	raw, err := textfile.Decode(content)
	switch text := bytes.TrimSpace(raw); {
	case err != nil:
		return nil, fmt.Errorf(errPrefix+"%w", err)
	case bytes.HasPrefix(text, []byte("-----BEGIN")):
		return nil, errors.New(errPrefix + "the key is encrypted; export it with --unarmored-hex --unsafe")
	case bytes.HasPrefix(text, []byte("{")):
		return nil, errors.New(errPrefix + "the content is JSON; provide only the mnemonic")
	}
	words, err := splitWords(string(raw))
	if err != nil {
		return nil, fmt.Errorf(errPrefix+"%w", err)
	}
	if len(words) < 12 && isEncodedTwice(raw) {
		return nil, fmt.Errorf(errPrefix+"%w", errEncodedTwice)
	}
	switch len(words) {
	case 1: // a private key in hex
		digits := strings.TrimPrefix(words[0], "0x")
		if raw, err := hex.DecodeString(digits); err != nil || len(raw) != 32 && len(raw) != 64 {
			return nil, errors.New(errPrefix + "a single word that is not 64 hex digits; provide a mnemonic or a private key in hex")
		}
		return Secret(digits), nil
	case 12, 15, 18, 21, 24: // a mnemonic, which is checked below
	default:
		return nil, fmt.Errorf(errPrefix+"%d words; a mnemonic has 12, 15, 18, 21 or 24", len(words))
	}
	for i, word := range words {
		if _, ok := bip39.ReverseWordMap[word]; !ok {
			return nil, fmt.Errorf(errPrefix+"word %d is not in the BIP39 English word list", i+1)
		}
	}
	phrase := strings.Join(words, " ")
	if _, err := bip39.MnemonicToByteArray(phrase); err != nil {
		return nil, errors.New(errPrefix + "the mnemonic's checksum is wrong; a word is wrong or two are swapped")
	}
	return Secret(phrase), nil
}

// FindPrivateKeyEntry returns the entry of a Secret that holds the private key of a consensus address; empty if none does.
func FindPrivateKeyEntry(data map[string][]byte, address string) string {
	for _, entry := range slices.Sorted(maps.Keys(data)) {
		if public, err := ParseConsensus(data[entry]); err == nil && Address(public) == address {
			return entry
		}
	}
	return ""
}
