package backup

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file determines, without decrypting, which keys a stored backup has.

// heldKeys returns the document's private keys. A backup without Keys.Held has the Secrets of its roster, and shows only
// the addresses of their consensus keys.
func (d *Document) heldKeys(n *v1alpha1.ValidatorNetwork) (held []HeldKey) {
	if d.Keys == nil {
		return nil
	}
	if d.Keys.Held != nil {
		return d.Keys.Held
	}
	for _, entry := range n.Status.Roster {
		ordinal := int(entry.Ordinal)
		if entry.Address != "" && !entry.RemoteSigner && slices.Contains(d.Keys.Secrets, keySecretID(n, ordinal)) {
			held = append(held, HeldKey{roster.LayoutOf(n).Name(ordinal), ConsensusKey, entry.Address})
		}
	}
	return held
}

// validatorsWithKeys returns the validators whose Secrets the document may have. n is its network.
func (d *Document) validatorsWithKeys(n *v1alpha1.ValidatorNetwork) (validators roster.Ordinals) {
	for _, entry := range n.Status.Roster {
		validators = append(validators, int(entry.Ordinal))
	}
	layout := roster.LayoutOf(n)
	for _, key := range d.heldKeys(n) {
		if ordinal, ok := layout.Ordinal(key.Validator); ok {
			validators = append(validators, ordinal)
		}
	}
	return validators.Union(nil)
}

// checkReplaces returns an error unless the document can replace the previous content of a location without a loss.
func (d *Document) checkReplaces(content []byte, location Location) error {
	if len(bytes.TrimSpace(content)) == 0 {
		return nil
	}
	previous, err := Parse(content, string(location))
	var n *v1alpha1.ValidatorNetwork
	if err == nil {
		n, err = previous.decodeNetwork()
	}
	if err != nil { // omit the cause, which may quote a file with a private key
		return fault.New(fault.Config, "write backup: %s exists and is not a backup that this version can read", location).WithAdvice("choose another name")
	}
	lost := d.lacks(previous, n)
	if len(lost) == 0 {
		return nil
	}
	refusal := fault.New(fault.Refused, "write backup: %s is not replaced", location).Because("only that backup has %s", fault.JoinNames(lost))
	if d.Keys == nil && previous.Keys != nil {
		return refusal.WithAdvice("specify a recipient to include the keys, or choose another name")
	}
	return refusal.WithAdvice("keep that backup, and choose another name")
}

// lacks describes what only an earlier backup has. n is the network of that backup.
func (d *Document) lacks(previous *Document, n *v1alpha1.ValidatorNetwork) (lost []string) {
	current, fingerprints := Keys{}, map[string]bool{}
	if d.Keys != nil {
		current = *d.Keys
	}
	for _, key := range current.Held {
		fingerprints[key.Fingerprint] = true
	}
	for _, key := range previous.heldKeys(n) {
		if !fingerprints[key.Fingerprint] {
			lost = append(lost, fmt.Sprintf("the %s key of %s", key.Kind, key.Validator))
		}
	}
	if previous.Keys != nil && previous.Keys.Held == nil { // its operator keys are known only by their Secrets
		for _, name := range previous.Keys.Secrets {
			if !slices.Contains(current.Secrets, name) {
				lost = append(lost, "Secret "+name)
			}
		}
	}
	if previous.Genesis.HasFile() && !d.Genesis.HasFile() {
		lost = append(lost, "the genesis")
	}
	return lost
}
