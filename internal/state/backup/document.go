// Package backup exports a network's state to a single document and restores it.
//
// A document contains keys only if the user specifies recipients, and then only encrypted. A
// document that is truncated, edited or written by a newer version is rejected before anything
// changes. Restoring is idempotent, and never recreates a private consensus key that is known to
// have moved or been replaced. A backup contains neither chain data nor the objects that the
// manifests create.
package backup

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"time"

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
	// Lock is absent when the network never had one.
	Lock *Lock `json:"lock,omitempty"`
	// Keys are the validators' encrypted Secrets; absent unless the user specified recipients.
	Keys *Keys `json:"keys,omitempty"`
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
	Spec        fields            `json:"spec"`
	Status      fields            `json:"status,omitempty"`
}

// fields is a JSON object whose integers decode as int64, so that large values keep their precision.
type fields map[string]any

// UnmarshalJSON implements json.Unmarshaler.
func (f *fields) UnmarshalJSON(b []byte) error {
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
	// Secrets are the names of the encrypted Secrets; CLUSTER/NAME if the validators run in member clusters.
	Secrets []string `json:"secrets"`
	// Recipients are the public keys that they are encrypted for.
	Recipients []string `json:"recipients"`
	Armored    string   `json:"armored"`
	// Contents is set by Take, and is not part of the document.
	Contents Contents `json:"-"`
}

// Token returns the highest fencing token in the document.
func (d *Document) Token() (top int64) {
	if d.Lock != nil {
		top = d.Lock.Token
	}
	for _, part := range []fields{d.Network.Spec, d.Network.Status} {
		if t, ok := part["token"].(int64); ok {
			top = max(top, t)
		}
	}
	return top
}

// Previous returns the previous holders of the lock, newest first.
func (d *Document) Previous() []v1alpha1.PreviousHolder {
	if d.Lock == nil {
		return nil
	}
	return d.Lock.Previous
}

// digest computes the value of the Digest field.
func (d Document) digest() (string, error) {
	d.Digest = ""
	b, err := json.Marshal(d)
	if err != nil {
		return "", fmt.Errorf("encode backup: %w", err)
	}
	// Decoding and encoding again makes the JSON canonical: keys are sorted, and numbers have one format.
	var m any
	if err := utiljson.Unmarshal(b, &m); err != nil {
		return "", fmt.Errorf("encode backup: %w", err)
	}
	if b, err = json.Marshal(m); err != nil {
		return "", fmt.Errorf("encode backup: %w", err)
	}
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:]), nil
}

// Marshal writes the document as YAML, with its digest.
func (d Document) Marshal() ([]byte, error) {
	var err error
	if d.Digest, err = d.digest(); err != nil {
		return nil, err
	}
	b, err := yaml.Marshal(d)
	if err != nil {
		return nil, fmt.Errorf("encode backup: %w", err)
	}
	if len(b) > MaxSize {
		return nil, fault.New(fault.Config, "the backup has %d bytes, which exceeds the limit of %d", len(b), MaxSize)
	}
	return b, nil
}

// Parse decodes and verifies a document. from names its source in errors, which are fault.Config.
func Parse(b []byte, from string) (*Document, error) {
	bad := func(format string, args ...any) *fault.Error {
		return fault.New(fault.Config, "read backup %s: %w", from, fmt.Errorf(format, args...))
	}
	if len(b) > MaxSize {
		return nil, bad("the document exceeds the limit of %d bytes", MaxSize)
	}
	var head struct {
		APIVersion string `json:"apiVersion"`
		Kind       string `json:"kind"`
		Version    string `json:"version"`
	}
	if err := yaml.Unmarshal(b, &head); err != nil {
		return nil, bad("invalid YAML: %w", err)
	}
	switch {
	case head.Kind != Kind:
		return nil, bad("the document's kind is %q, not %s", head.Kind, Kind).Hint("specify a document created by %s or the backup-state step", remedy.Backup())
	case head.APIVersion != v1alpha1.GroupVersion.String():
		return nil, bad("the document's API version is %q, but this version of Rollcall reads %s", head.APIVersion, v1alpha1.GroupVersion).Hint("use the Rollcall version that wrote the backup: %s", head.Version)
	}
	d := &Document{}
	if err := yaml.UnmarshalStrict(b, d); err != nil {
		return nil, bad("the document has unknown or invalid fields: %w", err).Hint("use the Rollcall version that wrote the backup: %s", head.Version)
	}
	want, err := d.digest()
	if err != nil {
		return nil, bad("%w", err)
	}
	if d.Digest != want {
		return nil, bad("the recorded digest %q does not match the content's digest %s: the document was modified or truncated", d.Digest, want).Hint("use another copy of the backup")
	}
	return d, nil
}

// network decodes the document's network in this version's schema, and refuses
// fields that would be lost.
func (d *Document) network() (*v1alpha1.ValidatorNetwork, error) {
	object := map[string]any{
		"apiVersion": d.APIVersion, "kind": v1alpha1.NetworkKind.Kind, "metadata": map[string]any{"name": d.Network.Name},
		"spec": map[string]any(d.Network.Spec), "status": map[string]any(d.Network.Status),
	}
	for _, u := range network.Upgrades {
		u(object)
	}
	b, err := json.Marshal(object)
	if err != nil {
		return nil, fmt.Errorf("encode network: %w", err)
	}
	n := &v1alpha1.ValidatorNetwork{}
	dec := json.NewDecoder(bytes.NewReader(b))
	dec.DisallowUnknownFields()
	if err := dec.Decode(n); err != nil {
		return nil, fault.New(fault.Config, "read the backup's network: %s", strings.TrimPrefix(err.Error(), "json: ")).
			Hint("use the Rollcall version that wrote the backup: %s", d.Version)
	}
	if n.Name == "" || n.Spec.Chain.ChainID == "" {
		return nil, fault.New(fault.Config, "read the backup's network: the name or the chain ID is missing")
	}
	return n, nil
}
