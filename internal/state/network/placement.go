package network

import (
	"cmp"
	"crypto/ed25519"
	"encoding/base64"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
)

// recordPlacement records a validator's cluster and public key in status.roster, because runs in other member
// clusters need them. c is the census: the observed state of the pods and the chain.
func recordPlacement(e *v1alpha1.RosterEntry, c *census.Census, v census.Validator) {
	e.Cluster = clusterToRecord(e, c, v)
	if v.Member != nil && c.Units.Order.Spread() {
		notePublicKey(e, v.Member.PubKey)
	}
}

// clusterToRecord binds a validator to the cluster in which its pod was seen. Only a validator without a
// stake whose pod is known to be gone follows the spec again.
func clusterToRecord(e *v1alpha1.RosterEntry, c *census.Census, v census.Validator) string {
	if !c.Units.Order.Spread() {
		return ""
	}
	unit := c.Units.Each[v.Ordinal]
	if v.Pod != nil {
		return cmp.Or(e.Cluster, unit.Cluster)
	}
	podGone := unit.Unknown == nil && !unit.Asked
	unstaked := v.Member == nil && v.Record.Status == chain.Unstaked
	nothingPending := e.Transition == nil && e.InFlight == nil
	if podGone && unstaked && nothingPending {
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
