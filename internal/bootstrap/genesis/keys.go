package genesis

import (
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/cosmos/go-bip39"

	"github.com/rollcall-dev/rollcall/internal/keys"
)

// The entries of a validator's Secret.
const (
	ConsensusEntry = "priv_validator_key.json"
	NodeEntry      = "node_key.json"
	OperatorEntry  = "operator.mnemonic"
)

// typedKey is CometBFT's JSON encoding of a key.
type typedKey struct {
	Type  string `json:"type"`
	Value []byte `json:"value"`
}

// consensusFile is the content of priv_validator_key.json.
type consensusFile struct {
	Address string   `json:"address"`
	Public  typedKey `json:"pub_key"`
	Private typedKey `json:"priv_key"`
}

// nodeFile is the content of node_key.json.
type nodeFile struct {
	Private typedKey `json:"priv_key"`
}

const (
	// publicType and privateType are CometBFT's values of typedKey.Type for an ed25519 key.
	publicType  = "tendermint/PubKeyEd25519"
	privateType = "tendermint/PrivKeyEd25519"
	// entropySize is the number of random bytes for a 24-word mnemonic.
	entropySize = 32
)

// NewKeys generates a validator's consensus key, node key and operator mnemonic, and returns them as the entries of
// its Secret. entropy is crypto/rand.Reader, except in tests that need reproducible keys.
func NewKeys(entropy io.Reader) (map[string][]byte, error) {
	public, private, err := ed25519.GenerateKey(entropy)
	if err != nil {
		return nil, fmt.Errorf("generate consensus key: %w", err)
	}
	file := consensusFile{Address: keys.Address(public), Public: typedKey{publicType, public}, Private: typedKey{privateType, private}}
	consensus, err := json.MarshalIndent(file, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("encode consensus key: %w", err)
	}
	if _, private, err = ed25519.GenerateKey(entropy); err != nil {
		return nil, fmt.Errorf("generate node key: %w", err)
	}
	node, err := json.Marshal(nodeFile{typedKey{privateType, private}})
	if err != nil {
		return nil, fmt.Errorf("encode node key: %w", err)
	}
	random := make([]byte, entropySize)
	if _, err := io.ReadFull(entropy, random); err != nil {
		return nil, fmt.Errorf("generate operator key: %w", err)
	}
	words, err := bip39.NewMnemonic(random)
	if err != nil {
		return nil, fmt.Errorf("generate operator key: %w", err)
	}
	return map[string][]byte{ConsensusEntry: consensus, NodeEntry: node, OperatorEntry: []byte(words + "\n")}, nil
}

// NodeID returns the P2P node ID for the content of a node_key.json. Its error never quotes the file.
func NodeID(content []byte) (string, error) {
	var f nodeFile
	if err := json.Unmarshal(content, &f); err != nil || f.Private.Type != privateType || len(f.Private.Value) != ed25519.PrivateKeySize {
		return "", errors.New("not a CometBFT node key with an ed25519 key")
	}
	return strings.ToLower(keys.Address(f.Private.Value[ed25519.SeedSize:])), nil
}
