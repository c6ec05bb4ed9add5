package keys

import (
	"bytes"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
)

// typeSDK is the public key's type in the JSON of the Cosmos SDK.
const typeSDK = "/cosmos.crypto.ed25519.PubKey"

// publicFile is a public key as CometBFT or the Cosmos SDK writes it, alone or inside of
// what a node's /status answers.
type publicFile struct {
	Type    string          `json:"type"`
	Value   string          `json:"value"`
	SDKType string          `json:"@type"`
	SDKKey  string          `json:"key"`
	Private json.RawMessage `json:"priv_key"`

	Result    *publicFile `json:"result"`
	Validator *publicFile `json:"validator_info"`
	Public    *publicFile `json:"pub_key"`
}

// ParsePublic reads the public half of a consensus key whose private half a remote signer
// has: {"type":"tendermint/PubKeyEd25519","value":"..."} or
// {"@type":"/cosmos.crypto.ed25519.PubKey","key":"..."}. Bare base64 is refused, also
// where it would fit: some signers keep private seeds in that form.
func ParsePublic(content []byte) (ed25519.PublicKey, error) {
	const not = "not a public key: "
	text, _ := plain(content)
	f := &publicFile{}
	// The decoder's error may quote what it read.
	if json.Unmarshal(text, f) != nil {
		if inner, err := base64.StdEncoding.DecodeString(string(bytes.TrimSpace(text))); err == nil && json.Valid(inner) {
			return nil, errors.New(not + errEncodedTwice.Error())
		}
		return nil, errors.New(not + `provide the JSON from validator_info.pub_key in a node's /status: {"type":"` + typePublic + `","value":"..."}`)
	}
	for f.Type == "" && f.SDKType == "" {
		if len(f.Private) > 0 {
			return nil, errors.New(not + "the content includes the private key; keep only the value of pub_key")
		}
		i := slices.IndexFunc([]*publicFile{f.Result, f.Validator, f.Public}, func(p *publicFile) bool { return p != nil })
		if i < 0 {
			return nil, errors.New(not + "the type is missing")
		}
		f = []*publicFile{f.Result, f.Validator, f.Public}[i]
	}
	value := f.Value
	if f.SDKType != "" {
		value = f.SDKKey
	}
	switch is := f.Type + f.SDKType; {
	case is == typePrivate:
		return nil, errors.New(not + "the content is a private key; provide the public key")
	case slices.Contains(otherTypes, is):
		return nil, fmt.Errorf("the type is %s, but only ed25519 keys are supported", is)
	case is != typePublic && is != typeSDK:
		return nil, errors.New(not + "the type is neither " + typePublic + " nor " + typeSDK)
	}
	key, err := base64.StdEncoding.DecodeString(value)
	if err != nil {
		return nil, errors.New(not + "the value is not base64")
	}
	if len(key) != ed25519.PublicKeySize {
		return nil, fmt.Errorf(not+"the value has %d bytes instead of %d", len(key), ed25519.PublicKeySize)
	}
	return key, nil
}
