package network

import (
	"cmp"
	"crypto/ed25519"
	"encoding/base64"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
)

// In a network that spans several Kubernetes clusters, status.roster records for each validator the cluster that it
// runs in and its public key. Operations that run in the other clusters need both values, even while the validator's
// own cluster is unreachable.

// recordPlacement records a validator's cluster and public key in its entry of status.roster.
func recordPlacement(entry *v1alpha1.RosterEntry, observed *census.Census, validator census.Validator) {
	entry.Cluster = clusterToRecord(entry, observed, validator)
	if validator.SetEntry != nil && observed.NodeStates.Layout.IsMultiCluster() {
		recordPublicKey(entry, validator.SetEntry.PubKey)
	}
}

// clusterToRecord returns the cluster to store for a validator: the cluster in which its pod was first seen. The stored
// cluster takes precedence over the spec. It is cleared, so that the spec applies again, only if all of these hold:
//   - The validator has no stake.
//   - Its pod is known to be gone.
//   - It has neither an unfinished pod restart (Transition) nor a pending transaction (InFlight).
func clusterToRecord(entry *v1alpha1.RosterEntry, observed *census.Census, validator census.Validator) string {
	if !observed.NodeStates.Layout.IsMultiCluster() {
		return ""
	}
	nodeState := observed.NodeStates.ByOrdinal[validator.Ordinal]
	if validator.Pod != nil {
		return cmp.Or(entry.Cluster, nodeState.Cluster)
	}
	podGone := nodeState.ClusterErr == nil && !nodeState.ExpectsPod
	unstaked := validator.SetEntry == nil && validator.StakingRecord.Status == chain.Unstaked
	nothingPending := entry.Transition == nil && entry.InFlight == nil
	if podGone && unstaked && nothingPending {
		return ""
	}
	return entry.Cluster
}

func recordPublicKey(entry *v1alpha1.RosterEntry, key []byte) (changed bool) {
	before := entry.PublicKey
	if len(key) == ed25519.PublicKeySize {
		entry.PublicKey = base64.StdEncoding.EncodeToString(key)
	}
	return entry.PublicKey != before
}
