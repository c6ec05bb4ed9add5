// Package keys reads a validator's key material and keeps it out of logs and errors.
//
// A value of this package's type Secret (not a Kubernetes Secret) prints as "[redacted]" through fmt (every verb),
// slog, encoding/json and text marshaling, also as a field of another type. An error never quotes the input that failed
// to parse. A private consensus key is validated and discarded; only the public key is kept.
//
// The package does not wipe memory or protect it from a debugger. A Secret in an unexported field of a struct is not
// hidden from fmt, because fmt cannot call the methods of such a field.
package keys

import (
	"crypto/ed25519"
	"fmt"
	"io"
	"log/slog"
)

// Secret is sensitive text or bytes, which are never printed. It is unrelated to a Kubernetes Secret.
type Secret []byte

const redacted = "[redacted]"

// The following methods cover every interface through which fmt, slog and the encoders format a value.

// String hides the value.
func (Secret) String() string { return redacted }

// GoString hides the value.
func (Secret) GoString() string { return redacted }

// Format hides the value from every verb, %d and %x included.
func (Secret) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, redacted) }

// MarshalJSON hides the value.
func (Secret) MarshalJSON() ([]byte, error) { return []byte(`"` + redacted + `"`), nil }

// MarshalText hides the value.
func (Secret) MarshalText() ([]byte, error) { return []byte(redacted), nil }

// LogValue hides the value.
func (Secret) LogValue() slog.Value { return slog.StringValue(redacted) }

// Validator is the key material of one validator.
type Validator struct {
	// Ordinal is the validator's index in its network.
	Ordinal int
	// Consensus is the public part of the key that signs blocks.
	Consensus ed25519.PublicKey
	// HasRemoteSigner is true if the Kubernetes Secret has only the public key, because a remote signer holds the private key.
	HasRemoteSigner bool
	// Operator is the key of the account that owns the stake and pays the fees. It is either a BIP39 mnemonic in
	// lowercase with single spaces, or a private key in lowercase hex. The chain adapter derives the account from
	// it. It is empty if the key was not loaded.
	Operator Secret
	// OperatorAddress is the operator's address, if it is known without the key.
	OperatorAddress string
	// Source names where the keys came from, e.g. "Secret default/validator-4-keys".
	Source string
}
