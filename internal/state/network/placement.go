package network

import (
	"cmp"
	"crypto/ed25519"
	"encoding/base64"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
)

// recordPlacement records what the other member clusters must know about a validator.
func recordPlacement(e *v1alpha1.RosterEntry, c *census.Census, v census.Validator) {
	if e.Cluster = clusterToRecord(e, c, v); v.Member != nil && c.Units.Order.Spread() {
		notePublicKey(e, v.Member.PubKey)
	}
}

// clusterToRecord binds a validator to the cluster in which its pod was seen. Only a validator without a
// stake whose pod is known to be gone follows the spec again.
func clusterToRecord(e *v1alpha1.RosterEntry, c *census.Census, v census.Validator) string {
	switch unit := c.Units.Each[v.Ordinal]; {
	case !c.Units.Order.Spread():
		return ""
	case v.Pod != nil:
		return cmp.Or(e.Cluster, unit.Cluster)
	case unit.Unknown == nil && !unit.Asked && v.Member == nil && v.Record.Status == chain.Unstaked && e.Transition == nil && e.InFlight == nil:
		return ""
	}
	return e.Cluster
}

func notePublicKey(e *v1alpha1.RosterEntry, key []byte) (changed bool) {
	before := e.PublicKey
	if len(key) == ed25519.PublicKeySize {
		e.PublicKey = base64.StdEncoding.EncodeToString(key)
	}
	return e.PublicKey != before
}
