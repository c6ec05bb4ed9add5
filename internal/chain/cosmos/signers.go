package cosmos

import (
	"errors"
	"fmt"
)

// This file converts the signer_infos of a transaction that was signed offline from JSON to protobuf.

const urlMultisig = "/cosmos.crypto.multisig.LegacyAminoPubKey"

// signModes are the values of cosmos.tx.signing.v1beta1.SignMode that a fee payer can use.
var signModes = map[string]uint64{
	"SIGN_MODE_DIRECT": signModeDirect, "SIGN_MODE_TEXTUAL": 2, "SIGN_MODE_LEGACY_AMINO_JSON": 127, "SIGN_MODE_EIP_191": 191,
}

// signerJSON is a cosmos.tx.v1beta1.SignerInfo.
type signerJSON struct {
	Key      keyJSON  `json:"public_key"`
	Mode     modeJSON `json:"mode_info"`
	Sequence uint64   `json:"sequence,string"`
}

// keyJSON is a single public key of any type, or a multisig key.
type keyJSON struct {
	Type      string    `json:"@type"`
	Key       []byte    `json:"key"`
	Threshold uint64    `json:"threshold"`
	Members   []keyJSON `json:"public_keys"`
}

// modeJSON is a cosmos.tx.v1beta1.ModeInfo.
type modeJSON struct {
	Single *struct {
		Mode string `json:"mode"`
	} `json:"single"`
	Multi *struct {
		Bits struct {
			Extra uint64 `json:"extra_bits_stored"`
			Elems []byte `json:"elems"`
		} `json:"bitarray"`
		Modes []modeJSON `json:"mode_infos"`
	} `json:"multi"`
}

// encode converts the signer to protobuf. Its errors are about the user's signed file, which they call "it".
func (s signerJSON) encode() (message, error) {
	if s.Mode.Multi != nil && uint64(len(s.Mode.Multi.Modes)) < s.Key.Threshold {
		return nil, fmt.Errorf("it has %d of the %d signatures that the multisig account requires",
			len(s.Mode.Multi.Modes), s.Key.Threshold)
	}
	mode, err := s.Mode.encode()
	return signerInfo(s.Key.encode(), mode, s.Sequence), err
}

func (k keyJSON) encode() message {
	if k.Type != urlMultisig {
		return packAny(k.Type, message(nil).addBytes(fieldPubKeyKey, k.Key))
	}
	m := message(nil).addUint(fieldMultisigThreshold, k.Threshold)
	for _, member := range k.Members {
		m = m.addMessage(fieldMultisigPublicKeys, member.encode())
	}
	return packAny(k.Type, m)
}

func (m modeJSON) encode() (message, error) {
	switch {
	case m.Single != nil:
		mode, ok := signModes[m.Single.Mode]
		if !ok {
			return nil, fmt.Errorf("the sign mode %.40q is not supported", m.Single.Mode)
		}
		return singleMode(mode), nil
	case m.Multi == nil:
		return nil, errors.New("its signer has no mode_info")
	}
	bits := message(nil).addUint(fieldBitArrayExtraBits, m.Multi.Bits.Extra).addBytes(fieldBitArrayElems, m.Multi.Bits.Elems)
	multi := message(nil).addMessage(fieldMultiBitArray, bits)
	for _, member := range m.Multi.Modes {
		mode, err := member.encode()
		if err != nil {
			return nil, err
		}
		multi = multi.addMessage(fieldMultiModeInfos, mode)
	}
	return message(nil).addMessage(fieldModeInfoMulti, multi), nil
}

func singleMode(mode uint64) message {
	return message(nil).addMessage(fieldModeInfoSingle, message(nil).addUint(fieldSingleMode, mode))
}

func signerInfo(key, mode message, sequence uint64) message {
	return message(nil).addBytes(fieldSignerPublicKey, key).addMessage(fieldSignerModeInfo, mode).addUint(fieldSignerSequence, sequence)
}
