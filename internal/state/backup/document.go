// Package backup exports a network's state to a single document and restores it.
//
// A document contains keys only if the user specifies public keys to encrypt them for (the recipients). A document that
// is truncated, edited or written by a newer version is rejected before anything changes. Restoring is idempotent, and
// never recreates a private consensus key that is known to have moved or been replaced. A backup has the genesis that
// Rollcall has generated, but neither chain data nor the objects that the manifests create.
package backup

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/internal/yamltext"

	utiljson "k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// Kind of the document.
const Kind = "Backup"

// MaxSize is the size limit of a document, in bytes. 1,000 validators with their keys need less than half of
// it.
const MaxSize = 4 << 20

// Document is a backup of one network.
type Document struct {
	APIVersion string    `json:"apiVersion"`
	Kind       string    `json:"kind"`
	CreatedAt  time.Time `json:"createdAt"`
	CreatedBy  string    `json:"createdBy,omitempty"`
	// Version is the Rollcall version that wrote the document.
	Version string `json:"version"`
	Source  Source `json:"source"`
	Network Object `json:"network"`
	// Lock is absent if no run has ever acquired the network's lock.
	Lock *Lock `json:"lock,omitempty"`
	// Keys are the validators' encrypted Secrets; absent unless the user specified recipients.
	Keys *Keys `json:"keys,omitempty"`
	// Genesis is absent unless Rollcall has generated the network's keys or its genesis.
	Genesis *Genesis `json:"genesis,omitempty"`
	// Digest is the hex SHA-256 of the canonical JSON of all other fields.
	Digest string `json:"digest"`
}

// Source identifies the ValidatorNetwork that was backed up.
type Source struct {
	Namespace string `json:"namespace"`
	UID       string `json:"uid"`
}

// Object is the ValidatorNetwork, including the fields that are unknown to this version.
type Object struct {
	Name        string            `json:"name"`
	Labels      map[string]string `json:"labels,omitempty"`
	Annotations map[string]string `json:"annotations,omitempty"`
	Spec        jsonObject        `json:"spec"`
	Status      jsonObject        `json:"status,omitempty"`
}

// jsonObject is a JSON object whose integers decode as int64, so that large values keep their precision.
type jsonObject map[string]any

// UnmarshalJSON implements json.Unmarshaler.
func (f *jsonObject) UnmarshalJSON(b []byte) error {
	m := map[string]any{}
	if err := utiljson.Unmarshal(b, &m); err != nil {
		return err
	}
	*f = m
	return nil
}

// Lock is the fencing token and the history of the DeploymentLock. The current holder is not backed up.
type Lock struct {
	Token    int64                     `json:"token"`
	Previous []v1alpha1.PreviousHolder `json:"previous,omitempty"`
}

// Keys are Secrets encrypted with age (age-encryption.org).
type Keys struct {
	// Secrets are the names of the encrypted Secrets; CLUSTER/NAME if the network spans several Kubernetes clusters.
	Secrets []string `json:"secrets"`
	// Recipients are the public keys that the Secrets are encrypted for.
	Recipients []string `json:"recipients"`
	// Armored is the encrypted data of all Secrets, in age's ASCII format.
	Armored string `json:"armored"`
	// Held lists the private keys in the encrypted data. Read it with Document.heldKeys.
	Held []HeldKey `json:"held,omitempty"`
}

// KeyKind is the purpose of a private key.
type KeyKind string

// The kinds of keys.
const (
	ConsensusKey KeyKind = "consensus"
	OperatorKey  KeyKind = "operator"
)

// HeldKey identifies a private key without revealing it.
type HeldKey struct {
	Validator string  `json:"validator"`
	Kind      KeyKind `json:"kind"`
	// Fingerprint is a consensus key's address, or a truncated SHA-256 of an operator key.
	Fingerprint string `json:"fingerprint"`
}

// HighestToken returns the highest fencing token in the document. The token is a number that rises with each
// acquisition of the network's lock.
func (d *Document) HighestToken() (highest int64) {
	if d.Lock != nil {
		highest = d.Lock.Token
	}
	for _, part := range []jsonObject{d.Network.Spec, d.Network.Status} {
		if token, ok := part["token"].(int64); ok {
			highest = max(highest, token)
		}
	}
	return highest
}

// PreviousHolders returns the previous holders of the lock, newest first.
func (d *Document) PreviousHolders() []v1alpha1.PreviousHolder {
	if d.Lock == nil {
		return nil
	}
	return d.Lock.Previous
}

// digest computes the value of the Digest field.
func (d Document) digest() (string, error) {
	d.Digest = ""
	encoded, err := json.Marshal(d)
	if err != nil {
		return "", fmt.Errorf("encode backup: %w", err)
	}
	// Decoding and encoding again makes the JSON canonical: keys are sorted, and numbers have one format.
	var generic any
	if err := utiljson.Unmarshal(encoded, &generic); err != nil {
		return "", fmt.Errorf("encode backup: %w", err)
	}
	if encoded, err = json.Marshal(generic); err != nil {
		return "", fmt.Errorf("encode backup: %w", err)
	}
	sum := sha256.Sum256(encoded)
	return hex.EncodeToString(sum[:]), nil
}

// Marshal writes the document as YAML, with its digest.
func (d Document) Marshal() ([]byte, error) {
	var err error
	if d.Digest, err = d.digest(); err != nil {
		return nil, err
	}
	encoded, err := yaml.Marshal(d)
	if err != nil {
		return nil, fmt.Errorf("encode backup: %w", err)
	}
	if len(encoded) > MaxSize {
		return nil, fault.New(fault.Config, "the backup has %d bytes, which exceeds the limit of %d", len(encoded), MaxSize)
	}
	return encoded, nil
}

// Parse decodes and verifies a document. source is the document's origin, such as a file name, for error messages. All
// errors have the code fault.Config.
func Parse(content []byte, source string) (*Document, error) {
	invalid := func(format string, args ...any) *fault.Error {
		return fault.New(fault.Config, "read backup %s: %w", source, fmt.Errorf(format, args...))
	}
	if _, err := yamltext.Decode(content, MaxSize); err != nil { // it limits what aliases and nesting can cost below
		return nil, invalid("invalid YAML: %w", err)
	}
	var header struct {
		APIVersion string `json:"apiVersion"`
		Kind       string `json:"kind"`
		Version    string `json:"version"`
	}
	if err := yaml.Unmarshal(content, &header); err != nil {
		return nil, invalid("invalid YAML: %w", err)
	}
	switch {
	case header.Kind != Kind:
		return nil, invalid("the document's kind is %q, not %s", header.Kind, Kind).
			WithAdvice("specify a document created by %s or the backup-state step", remedy.Backup())
	case header.APIVersion != v1alpha1.GroupVersion.String():
		return nil, invalid("the document's API version is %q, but this version of Rollcall reads %s", header.APIVersion, v1alpha1.GroupVersion).
			WithAdvice("use the Rollcall version that wrote the backup: %s", header.Version)
	}
	document := &Document{}
	if err := yaml.UnmarshalStrict(content, document); err != nil {
		return nil, invalid("the document has unknown or invalid fields: %w", err).
			WithAdvice("use the Rollcall version that wrote the backup: %s", header.Version)
	}
	computedDigest, err := document.digest()
	if err != nil {
		return nil, invalid("%w", err)
	}
	if document.Digest != computedDigest {
		return nil, invalid("the recorded digest %q does not match the content's digest %s: the document was modified or truncated",
			document.Digest, computedDigest).
			WithAdvice("use another copy of the backup")
	}
	return document, nil
}

// decodeNetwork decodes the document's network in this version's schema, and fails if the network has a field that this
// version does not know, because a restore would lose it.
func (d *Document) decodeNetwork() (*v1alpha1.ValidatorNetwork, error) {
	object := map[string]any{
		"apiVersion": d.APIVersion, "kind": v1alpha1.NetworkKind.Kind, "metadata": map[string]any{"name": d.Network.Name},
		"spec": map[string]any(d.Network.Spec), "status": map[string]any(d.Network.Status),
	}
	for _, upgrade := range network.SchemaUpgrades {
		upgrade(object)
	}
	encoded, err := json.Marshal(object)
	if err != nil {
		return nil, fmt.Errorf("encode network: %w", err)
	}
	n := &v1alpha1.ValidatorNetwork{}
	decoder := json.NewDecoder(bytes.NewReader(encoded))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(n); err != nil {
		return nil, fault.New(fault.Config, "read the backup's network: %s", strings.TrimPrefix(err.Error(), "json: ")).
			WithAdvice("use the Rollcall version that wrote the backup: %s", d.Version)
	}
	if n.Name == "" || n.Spec.Chain.ChainID == "" {
		return nil, fault.New(fault.Config, "read the backup's network: the name or the chain ID is missing")
	}
	return n, nil
}
