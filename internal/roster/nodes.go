package roster

import (
	"cmp"
	"crypto/ed25519"
	"encoding/base64"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// Node returns a node's entry of spec.workload.nodes or spec.workload.followers; the zero value if it has none.
func (o Order) Node(ordinal int) v1alpha1.NodeSpec {
	if IsFollower(ordinal) {
		return o.followerEntry(ordinal)
	}
	if len(o.nodes) == 0 {
		return v1alpha1.NodeSpec{}
	}
	name := o.Name(ordinal)
	for i := range o.nodes {
		if o.nodes[i].Name == name {
			return o.nodes[i]
		}
	}
	return v1alpha1.NodeSpec{}
}

// Secret returns the name of a validator's Secret.
func (o Order) Secret(ordinal int) string {
	return o.Expand(cmp.Or(o.Node(ordinal).Secret, o.keys.Secret), ordinal)
}

// ConsensusEntry returns the entry of a validator's Secret that holds its consensus key.
func (o Order) ConsensusEntry(ordinal int) string {
	return o.Expand(cmp.Or(o.Node(ordinal).ConsensusEntry, o.keys.ConsensusEntry), ordinal)
}

// PublicKey returns the consensus key that the spec states for a validator; nil if the key is in
// its Secret.
func (o Order) PublicKey(ordinal int) ed25519.PublicKey {
	key, err := base64.StdEncoding.DecodeString(o.Node(ordinal).PublicKey)
	if err != nil || len(key) != ed25519.PublicKeySize { // the CRD admits no other value
		return nil
	}
	return key
}

// RefuseKeyChange returns a fault.Refused error if Rollcall cannot safely change a validator's consensus key:
// the key is in no Secret, several nodes share it, or the validator has no StatefulSet of its own to scale to
// zero.
func (o Order) RefuseKeyChange(ordinal int) error {
	if IsFollower(ordinal) {
		return o.RefuseFurther(o.Name(ordinal))
	}
	if o.SharesSigner(ordinal) {
		return fault.New(fault.Refused, "Rollcall cannot change the consensus key or the signer of %s", o.Title(ordinal)).
			Because("it shares its remote signer with %s", fault.Names(o.Names(o.Siblings(ordinal)))).
			Hint("stop the validator's further nodes, remove their entries from spec.workload.nodes, and %s", remedy.CommandAgain)
	}
	if o.Named() && !o.WatchOnly(ordinal) && !o.OwnsSet(ordinal) {
		return fault.New(fault.Refused, "Rollcall cannot change the consensus key or the signer of %s", o.Title(ordinal)).
			Because("it runs in %s, and not in a StatefulSet of its own", o.Workload(ordinal)).
			Hint("move it to a StatefulSet of its own, or replace the validator: %s", remedy.Replace(o.Name(ordinal)))
	}
	if o.PublicKey(ordinal) == nil {
		return nil
	}
	return fault.New(fault.Refused, "Rollcall cannot change the consensus key or the signer of %s", o.Title(ordinal)).
		Because("the key is in no Secret, so Rollcall cannot check which key its next pod gets").
		Hint("mount the key from a Secret, and replace publicKey with secret in its entry of spec.workload.nodes")
}
