package roster

import (
	"cmp"
	"crypto/ed25519"
	"encoding/base64"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file returns the settings of a single chain node, in particular where its consensus key is stored. A Layout
// lists the chain nodes of a network, and identifies each by a number, its ordinal.

// NodeSpec returns a node's entry of spec.workload.nodes or spec.workload.followers; the zero value if it has none.
func (l Layout) NodeSpec(ordinal int) v1alpha1.NodeSpec {
	if IsFollower(ordinal) {
		return l.followerEntry(ordinal)
	}
	if len(l.nodes) == 0 {
		return v1alpha1.NodeSpec{}
	}
	name := l.Name(ordinal)
	for i := range l.nodes {
		if l.nodes[i].Name == name {
			return l.nodes[i]
		}
	}
	return v1alpha1.NodeSpec{}
}

// SecretName returns the name of the Secret with a validator's keys.
func (l Layout) SecretName(ordinal int) string {
	return l.ExpandPlaceholders(cmp.Or(l.NodeSpec(ordinal).Secret, l.keys.Secret), ordinal)
}

// ConsensusKeyEntry returns the name under which a validator's Secret stores the consensus key in its data.
func (l Layout) ConsensusKeyEntry(ordinal int) string {
	return l.ExpandPlaceholders(cmp.Or(l.NodeSpec(ordinal).ConsensusEntry, l.keys.ConsensusEntry), ordinal)
}

// PublicKey returns the public consensus key that the spec states for a validator. It is nil if the spec states none,
// which means that the key is in the validator's Secret.
func (l Layout) PublicKey(ordinal int) ed25519.PublicKey {
	key, err := base64.StdEncoding.DecodeString(l.NodeSpec(ordinal).PublicKey)
	if err != nil || len(key) != ed25519.PublicKeySize { // the CRD rejects malformed keys, so the field is empty here
		return nil
	}
	return key
}

// RequireChangeableKey returns a fault.Refused error if Rollcall cannot safely change a validator's consensus key.
// There are three such cases: several nodes share the key, the validator has no StatefulSet of its own that could be
// scaled to zero, or the key is not in a Secret.
func (l Layout) RequireChangeableKey(ordinal int) error {
	if IsFollower(ordinal) {
		return l.RequireNotAuxiliary(l.Name(ordinal))
	}
	if l.SharesSigner(ordinal) {
		return fault.New(fault.Refused, "Rollcall cannot change the consensus key or the signer of %s", l.DisplayName(ordinal)).
			Because("it shares its remote signer with %s", fault.JoinNames(l.Names(l.NodesSharingSignerWith(ordinal)))).
			WithAdvice("stop the validator's further nodes, remove their entries from spec.workload.nodes, and %s", remedy.RunCommandAgain)
	}
	if l.HasNamedValidators() && !l.IsWatchOnly(ordinal) && !l.HasOwnStatefulSet(ordinal) {
		return fault.New(fault.Refused, "Rollcall cannot change the consensus key or the signer of %s", l.DisplayName(ordinal)).
			Because("it runs in %s, and not in a StatefulSet of its own", l.Workload(ordinal)).
			WithAdvice("move it to a StatefulSet of its own, or replace the validator: %s", remedy.Replace(l.Name(ordinal)))
	}
	if l.PublicKey(ordinal) == nil { // the key is in a Secret
		return nil
	}
	return fault.New(fault.Refused, "Rollcall cannot change the consensus key or the signer of %s", l.DisplayName(ordinal)).
		Because("the key is in no Secret, so Rollcall cannot check which key its next pod gets").
		WithAdvice("mount the key from a Secret, and replace publicKey with secret in its entry of spec.workload.nodes")
}
