package keys

import (
	"bytes"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/textfile"
)

// typeSDK is the type name of an ed25519 public key in the Cosmos SDK's JSON format.
const typeSDK = "/cosmos.crypto.ed25519.PubKey"

// publicKeyJSON is a public key in the JSON format of CometBFT or the Cosmos SDK. The key may be nested in a node's
// /status response.
type publicKeyJSON struct {
	Type    string          `json:"type"`
	Value   string          `json:"value"`
	SDKType string          `json:"@type"`
	SDKKey  string          `json:"key"`
	Private json.RawMessage `json:"priv_key"`

	// A /status response has the key at result.validator_info.pub_key.
	Result    *publicKeyJSON `json:"result"`
	Validator *publicKeyJSON `json:"validator_info"`
	Public    *publicKeyJSON `json:"pub_key"`
}

// ParsePublic parses a public consensus key, for a validator with a remote signer. It accepts
// {"type":"tendermint/PubKeyEd25519","value":"..."} and {"@type":"/cosmos.crypto.ed25519.PubKey","key":"..."}. It
// rejects bare base64 even if the length is right. Some signers store a private seed as bare base64, and a seed has the
// same length as a public key, so the two cannot be told apart.
func ParsePublic(content []byte) (ed25519.PublicKey, error) {
	const errPrefix = "not a public key: "
	text, err := textfile.Decode(content)
	if err != nil {
		return nil, fmt.Errorf(errPrefix+"%w", err)
	}
	parsed := &publicKeyJSON{}
	// The decoder's error is not wrapped, because it may quote a private key.
	if json.Unmarshal(text, parsed) != nil {
		if decoded, err := base64.StdEncoding.DecodeString(string(bytes.TrimSpace(text))); err == nil && json.Valid(decoded) {
			return nil, errors.New(errPrefix + errEncodedTwice.Error())
		}
		return nil, errors.New(errPrefix +
			`provide the JSON from validator_info.pub_key in a node's /status: {"type":"` + typePublic + `","value":"..."}`)
	}
	for parsed.Type == "" && parsed.SDKType == "" { // descend into a /status response until the key is found
		if len(parsed.Private) > 0 {
			return nil, errors.New(errPrefix + "the content includes the private key; keep only the value of pub_key")
		}
		nested := []*publicKeyJSON{parsed.Result, parsed.Validator, parsed.Public}
		i := slices.IndexFunc(nested, func(p *publicKeyJSON) bool { return p != nil })
		if i < 0 {
			return nil, errors.New(errPrefix + "the type is missing")
		}
		parsed = nested[i]
	}
	value := parsed.Value
	if parsed.SDKType != "" {
		value = parsed.SDKKey
	}
	switch keyType := parsed.Type + parsed.SDKType; {
	case keyType == typePrivate:
		return nil, errors.New(errPrefix + "the content is a private key; provide the public key")
	case slices.Contains(unsupportedTypes, keyType):
		return nil, fmt.Errorf("the type is %s, but only ed25519 keys are supported", keyType)
	case keyType != typePublic && keyType != typeSDK:
		return nil, errors.New(errPrefix + "the type is neither " + typePublic + " nor " + typeSDK)
	}
	key, err := base64.StdEncoding.DecodeString(value)
	if err != nil {
		return nil, errors.New(errPrefix + "the value is not base64")
	}
	if len(key) != ed25519.PublicKeySize {
		return nil, fmt.Errorf(errPrefix+"the value has %d bytes instead of %d", len(key), ed25519.PublicKeySize)
	}
	return key, nil
}
