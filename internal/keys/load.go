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
	"unicode/utf8"

	"github.com/cosmos/go-bip39"

	"github.com/rollcall-dev/rollcall/internal/fault"
)

const (
	typePublic  = "tendermint/PubKeyEd25519"
	typePrivate = "tendermint/PrivKeyEd25519"

	addressLen = 20

	// Far above what the entries need (a key file has some 350 bytes).
	maxEntry = 64 << 10
)

// Entries of a validator's Secret.
type Entries struct {
	// Consensus is a CometBFT key file (priv_validator_key.json).
	Consensus string
	// Public holds the public half instead, where a remote signer has the key. It is read
	// when there is no Consensus; "" for none.
	Public string
	// Operator is a BIP39 mnemonic or a secp256k1 private key in hex; "" where validators
	// have no operator key.
	Operator string
}

// String names the entries that a Secret needs, as a person lists them.
func (e Entries) String() string {
	if e.Operator == "" {
		return e.Consensus
	}
	return e.Consensus + " and " + e.Operator
}

// Load reads a validator's keys from a Secret's data. source names the Secret in errors.
// Every problem is reported at once, as one fault.Config error.
func Load(secretData map[string][]byte, source string, ordinal int, e Entries) (Validator, error) {
	v := Validator{Ordinal: ordinal, Source: source}
	var problems []string
	read := func(entry string, parse func([]byte) error) {
		if err := readEntry(secretData, entry, parse); err != nil {
			problems = append(problems, err.Error())
		}
	}
	_, here := secretData[e.Consensus]
	half, public := secretData[e.Public]
	v.Remote = public && !here
	if v.Remote {
		read(e.Public, func(b []byte) (err error) {
			v.Consensus, err = ParsePublic(b)
			return err
		})
	} else {
		read(e.Consensus, func(b []byte) (err error) {
			v.Consensus, err = ParseConsensus(b)
			// What isn't a public key may have been there for other purposes.
			if key, unread := ParsePublic(half); err == nil && public && unread == nil && !v.Consensus.Equal(key) {
				return fmt.Errorf("holds a different key than entry %s; remove the entry that is not the validator's key", e.Public)
			}
			return err
		})
	}
	if e.Operator != "" {
		read(e.Operator, func(b []byte) (err error) {
			v.Operator, err = ParseOperator(b)
			return err
		})
	}
	if problems == nil {
		return v, nil
	}
	err := fault.New(fault.Config, "load keys: %s %s", source, strings.Join(problems, "; "))
	if !here && !public && e.Public != "" {
		return Validator{}, err.Hint("store the validator's own %s in the Secret; "+
			"if a remote signer holds the consensus key, use %s instead of %s", e, e.Public, e.Consensus)
	}
	return Validator{}, err.Hint("store the validator's own %s in the Secret", e)
}

// LoadOperator reads only the operator key from a Secret's data. Its error is a fault.Config.
func LoadOperator(secretData map[string][]byte, source, entry string) (key Secret, err error) {
	err = readEntry(secretData, entry, func(b []byte) (err error) {
		key, err = ParseOperator(b)
		return err
	})
	if err != nil {
		return nil, fault.New(fault.Config, "load the operator key: %s %w", source, err).Hint("store the operator's mnemonic or private key in that entry")
	}
	return key, nil
}

func readEntry(secretData map[string][]byte, entry string, parse func([]byte) error) (err error) {
	switch content, ok := secretData[entry]; {
	case !ok:
		err = errors.New("missing")
	case len(bytes.TrimSpace(content)) == 0:
		err = errors.New("empty")
	case len(content) > maxEntry:
		err = fmt.Errorf("longer than %d bytes", maxEntry)
	default:
		err = parse(content)
	}
	if err != nil {
		return fmt.Errorf("entry %s: %w", entry, err)
	}
	return nil
}

// ParseConsensus reads a priv_validator_key.json, or an ed25519 private key of
// 128 hex digits (seed and public half), and returns its public half, after it
// has checked that public half, private half and address belong together: a
// node would sign with the private one.
func ParseConsensus(content []byte) (ed25519.PublicKey, error) {
	const not = "not a CometBFT key file: "
	type key struct {
		Type  string `json:"type"`
		Value []byte `json:"value"`
	}
	var file struct {
		Address string `json:"address"`
		Public  key    `json:"pub_key"`
		Private key    `json:"priv_key"`
	}
	if public, ok := parsePocket(content); ok {
		return public, nil
	}
	// The decoder's error may quote what it read.
	if err := json.Unmarshal(content, &file); err != nil {
		return nil, errors.New(not + notJSON(content, err))
	}
	defer clear(file.Private.Value)
	for i, is := range []string{file.Public.Type, file.Private.Type} {
		if slices.Contains(otherTypes, is) {
			return nil, fmt.Errorf("%s.type is %s, but only ed25519 keys are supported", []string{"pub_key", "priv_key"}[i], is)
		}
	}
	switch {
	case file.Public.Type == "" && file.Private.Type == typePrivate:
		return nil, errors.New(not + "pub_key.type is missing, as in a node_key.json; the key that signs blocks is in priv_validator_key.json")
	case file.Public.Type != typePublic:
		return nil, errors.New(not + "pub_key.type is not " + typePublic)
	case file.Private.Type != typePrivate:
		return nil, errors.New(not + "priv_key.type is not " + typePrivate)
	case len(file.Public.Value) != ed25519.PublicKeySize:
		return nil, fmt.Errorf(not+"pub_key.value has %d bytes instead of %d", len(file.Public.Value), ed25519.PublicKeySize)
	case len(file.Private.Value) != ed25519.PrivateKeySize:
		return nil, fmt.Errorf(not+"priv_key.value has %d bytes instead of %d", len(file.Private.Value), ed25519.PrivateKeySize)
	}
	private := ed25519.NewKeyFromSeed(file.Private.Value[:ed25519.SeedSize])
	defer clear(private)
	if !bytes.Equal(private, file.Private.Value) || !bytes.Equal(private[ed25519.SeedSize:], file.Public.Value) {
		return nil, errors.New(not + "priv_key does not match pub_key")
	}
	if !strings.EqualFold(file.Address, Address(file.Public.Value)) {
		return nil, errors.New(not + "address does not match pub_key")
	}
	return file.Public.Value, nil
}

// otherTypes are the keys of CometBFT that validators of some chains have.
var otherTypes = []string{
	"tendermint/PubKeySecp256k1", "tendermint/PrivKeySecp256k1", "tendermint/PubKeySr25519", "tendermint/PrivKeySr25519",
	"cometbft/PubKeySecp256k1eth", "cometbft/PrivKeySecp256k1eth", "cometbft/PubKeyBls12_381", "cometbft/PrivKeyBls12_381",
	"cometbft/PubKeyMlDsa65", "cometbft/PrivKeyMlDsa65",
}

// notJSON says why a key file can't be read. The validator's own node reads it as well,
// so what it wouldn't take isn't mended here.
func notJSON(content []byte, err error) string {
	text, saved := plain(content)
	switch _, hexKey := parsePocket(bytes.TrimPrefix(bytes.TrimSpace(text), []byte("0x"))); {
	case saved != "":
		return fmt.Sprintf("the file is saved as %s, which a node cannot read; save it as UTF-8 without a byte order mark", saved)
	case hexKey:
		return "the key has a 0x prefix; remove the prefix"
	case encodedTwice(text):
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

// parsePocket reads an ed25519 private key of 128 hex digits, seed and public half,
// which is how Pocket's LocalNet keeps a validator's one key.
func parsePocket(content []byte) (ed25519.PublicKey, bool) {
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

// ParseOperator reads a BIP39 mnemonic of 12, 15, 18, 21 or 24 English words, or a
// private key of 64 hex digits (0x before it is fine; 128 for an ed25519 key with its
// public half), and returns it in the form that Validator.Operator has. Both may be
// written down and saved as people do, see words. It checks a mnemonic's checksum;
// whether a number is a valid key of the curve is left to who uses it.
func ParseOperator(content []byte) (Secret, error) {
	const not = "not an operator key: "
	raw, _ := plain(content)
	switch text := bytes.TrimSpace(raw); {
	case !utf8.Valid(text):
		return nil, errors.New(not + "the content is not UTF-8 text; save it as UTF-8")
	case bytes.HasPrefix(text, []byte("-----BEGIN")):
		return nil, errors.New(not + "the key is encrypted; export it with --unarmored-hex --unsafe")
	case bytes.HasPrefix(text, []byte("{")):
		return nil, errors.New(not + "the content is JSON; provide only the mnemonic")
	}
	list, err := words(string(raw))
	if err != nil {
		return nil, fmt.Errorf(not+"%w", err)
	}
	if len(list) < 12 && encodedTwice(raw) {
		return nil, fmt.Errorf(not+"%w", errEncodedTwice)
	}
	switch len(list) {
	case 1:
		digits := strings.TrimPrefix(list[0], "0x")
		if raw, err := hex.DecodeString(digits); err != nil || len(raw) != 32 && len(raw) != 64 {
			return nil, errors.New(not + "a single word that is not 64 hex digits; provide a mnemonic or a private key in hex")
		}
		return Secret(digits), nil
	case 12, 15, 18, 21, 24:
	default:
		return nil, fmt.Errorf(not+"%d words; a mnemonic has 12, 15, 18, 21 or 24", len(list))
	}
	for i, w := range list {
		if _, ok := bip39.ReverseWordMap[w]; !ok {
			return nil, fmt.Errorf(not+"word %d is not in the BIP39 English word list", i+1)
		}
	}
	phrase := strings.Join(list, " ")
	if _, err := bip39.MnemonicToByteArray(phrase); err != nil {
		return nil, errors.New(not + "the mnemonic's checksum is wrong; a word is wrong or two are swapped")
	}
	return Secret(phrase), nil
}

// PrivateEntry returns the entry of a Secret that holds the private key of a consensus address; empty if none does.
func PrivateEntry(data map[string][]byte, address string) string {
	for _, entry := range slices.Sorted(maps.Keys(data)) {
		if public, err := ParseConsensus(data[entry]); err == nil && Address(public) == address {
			return entry
		}
	}
	return ""
}
