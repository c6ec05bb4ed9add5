package cosmos

import (
	"encoding/json"
	"fmt"
	"math/big"

	"google.golang.org/protobuf/encoding/protowire"
)

// This file converts a transaction to the JSON that a chain's CLI signs, for offline signing.

// txJSON is a cosmos.tx.v1beta1.Tx in the JSON of a chain's CLI, with the fields that Rollcall uses.
type txJSON struct {
	Body struct {
		Messages []json.RawMessage `json:"messages"`
		Memo     string            `json:"memo"`
	} `json:"body"`
	AuthInfo struct {
		Signers []signerJSON `json:"signer_infos"`
		Fee     struct {
			Amount []coinJSON `json:"amount"`
			Gas    uint64     `json:"gas_limit,string"`
		} `json:"fee"`
	} `json:"auth_info"`
	Signatures [][]byte `json:"signatures"`
}

type coinJSON struct {
	Denom  string `json:"denom"`
	Amount string `json:"amount"`
}

// toJSON returns the transaction in the CLI's form, without signers.
func (u unsignedTx) toJSON() (tx txJSON, err error) {
	for _, m := range u.msgs {
		text, err := anyJSON(m)
		if err != nil {
			return tx, err
		}
		tx.Body.Messages = append(tx.Body.Messages, text)
	}
	tx.Body.Memo, tx.AuthInfo.Fee.Gas = u.memo, u.gas
	tx.AuthInfo.Signers, tx.AuthInfo.Fee.Amount, tx.Signatures = []signerJSON{}, []coinJSON{}, [][]byte{}
	if u.fee.Sign() > 0 {
		tx.AuthInfo.Fee.Amount = append(tx.AuthInfo.Fee.Amount, coinJSON{u.feeDenom, u.fee.String()})
	}
	return tx, nil
}

// withMessages returns a transaction with the given messages, and with the memo and the fee of tx.
func (tx txJSON) withMessages(msgs []message) unsignedTx {
	u := unsignedTx{msgs: msgs, memo: tx.Body.Memo, gas: tx.AuthInfo.Fee.Gas, fee: new(big.Int)}
	for _, c := range tx.AuthInfo.Fee.Amount {
		if amount, ok := parseInt(c.Amount); ok {
			u.fee, u.feeDenom = amount, c.Denom
		}
	}
	return u
}

// jsonLayout specifies how to convert a protobuf message to JSON, by field number. The JSON is derived from the encoded
// message, so that the user who signs it sees exactly the values that will be broadcast.
type jsonLayout map[protowire.Number]fieldLayout

type fieldLayout struct {
	name   string
	encode func([]byte) (json.RawMessage, error)
}

func stringJSON(raw []byte) (json.RawMessage, error) { return json.Marshal(string(raw)) }

func bytesJSON(raw []byte) (json.RawMessage, error) { return json.Marshal(raw) }

func decJSON(raw []byte) (json.RawMessage, error) {
	r, err := decodeDec(raw)
	if err != nil {
		return nil, err
	}
	return json.Marshal(r.FloatString(decimals))
}

func (l jsonLayout) json(raw []byte) (json.RawMessage, error) {
	return l.jsonWith(map[string]json.RawMessage{}, raw)
}

// jsonWith converts an encoded message to JSON. object holds additional fields, such as "@type".
func (l jsonLayout) jsonWith(object map[string]json.RawMessage, raw []byte) (json.RawMessage, error) {
	err := forEachField(raw, func(f field) (err error) {
		fieldForm, ok := l[f.number]
		if !ok {
			return fmt.Errorf("field %d has no JSON form", f.number)
		}
		object[fieldForm.name], err = fieldForm.encode(f.bytes)
		return err
	})
	if err != nil {
		return nil, err
	}
	return json.Marshal(object)
}

// anyJSON converts a google.protobuf.Any to JSON. It supports only the types that layoutOf lists.
func anyJSON(raw []byte) (json.RawMessage, error) {
	url, value, err := unpackAny(raw)
	if err != nil {
		return nil, err
	}
	name, err := json.Marshal(url)
	if err != nil {
		return nil, err
	}
	text, err := layoutOf(url).jsonWith(map[string]json.RawMessage{"@type": name}, value)
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", url, err)
	}
	return text, nil
}

func layoutOf(url string) jsonLayout {
	text := func(name string) fieldLayout { return fieldLayout{name, stringJSON} }
	coin := jsonLayout{fieldCoinDenom: text("denom"), fieldCoinAmount: text("amount")}.json
	switch url {
	case urlCreateValidator:
		description := jsonLayout{
			fieldDescriptionMoniker:         text("moniker"),
			fieldDescriptionIdentity:        text("identity"),
			fieldDescriptionWebsite:         text("website"),
			fieldDescriptionSecurityContact: text("security_contact"),
			fieldDescriptionDetails:         text("details"),
		}
		rates := jsonLayout{
			fieldRatesRate:          {"rate", decJSON},
			fieldRatesMaxRate:       {"max_rate", decJSON},
			fieldRatesMaxChangeRate: {"max_change_rate", decJSON},
		}
		return jsonLayout{
			fieldCreateDescription:       {"description", description.json},
			fieldCreateCommission:        {"commission", rates.json},
			fieldCreateMinSelfDelegation: text("min_self_delegation"),
			fieldCreateDelegator:         text("delegator_address"),
			fieldCreateValidator:         text("validator_address"),
			fieldCreatePubKey:            {"pubkey", anyJSON},
			fieldCreateValue:             {"value", coin},
		}
	case urlDelegate, urlUndelegate:
		return jsonLayout{
			fieldDelegateDelegator: text("delegator_address"),
			fieldDelegateValidator: text("validator_address"),
			fieldDelegateAmount:    {"amount", coin},
		}
	case urlUnjail:
		return jsonLayout{fieldUnjailValidator: text("validator_addr")}
	case urlRotateConsPubKey:
		return jsonLayout{fieldRotateValidator: text("validator_address"), fieldRotateNewPubKey: {"new_pubkey", anyJSON}}
	case urlEd25519:
		return jsonLayout{fieldPubKeyKey: {"key", bytesJSON}}
	}
	return nil
}
