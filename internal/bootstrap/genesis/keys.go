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

// typed is a key as CometBFT writes it.
type typed struct {
	Type  string `json:"type"`
	Value []byte `json:"value"`
}

// consensusFile is the form of priv_validator_key.json.
type consensusFile struct {
	Address string `json:"address"`
	Public  typed  `json:"pub_key"`
	Private typed  `json:"priv_key"`
}

// nodeFile is the form of node_key.json.
type nodeFile struct {
	Private typed `json:"priv_key"`
}

const (
	publicType  = "tendermint/PubKeyEd25519"
	privateType = "tendermint/PrivKeyEd25519"
	// entropySize makes 24 words.
	entropySize = 32
)

// NewKeys makes the keys of one validator, as the entries of its Secret. Entropy is
// crypto/rand.Reader; one that can be read again makes the same keys, for tests.
func NewKeys(entropy io.Reader) (map[string][]byte, error) {
	public, private, err := ed25519.GenerateKey(entropy)
	if err != nil {
		return nil, fmt.Errorf("generate consensus key: %w", err)
	}
	consensus, err := json.MarshalIndent(consensusFile{keys.Address(public), typed{publicType, public}, typed{privateType, private}}, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("encode consensus key: %w", err)
	}
	if _, private, err = ed25519.GenerateKey(entropy); err != nil {
		return nil, fmt.Errorf("generate node key: %w", err)
	}
	node, err := json.Marshal(nodeFile{typed{privateType, private}})
	if err != nil {
		return nil, fmt.Errorf("encode node key: %w", err)
	}
	drawn := make([]byte, entropySize)
	if _, err := io.ReadFull(entropy, drawn); err != nil {
		return nil, fmt.Errorf("generate operator key: %w", err)
	}
	words, err := bip39.NewMnemonic(drawn)
	if err != nil {
		return nil, fmt.Errorf("generate operator key: %w", err)
	}
	return map[string][]byte{ConsensusEntry: consensus, NodeEntry: node, OperatorEntry: []byte(words + "\n")}, nil
}

// NodeID returns the name by which other nodes know a node with this node_key.json. Its
// error never quotes the file.
func NodeID(content []byte) (string, error) {
	var f nodeFile
	if err := json.Unmarshal(content, &f); err != nil || f.Private.Type != privateType || len(f.Private.Value) != ed25519.PrivateKeySize {
		return "", errors.New("not a CometBFT node key with an ed25519 key")
	}
	return strings.ToLower(keys.Address(f.Private.Value[ed25519.SeedSize:])), nil
}
