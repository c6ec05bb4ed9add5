package backup

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// A consensus key may have moved to another signer, or been replaced, since a backup was taken. Restoring that key
// could make the validator sign twice. This file finds such keys, mostly from status.roster, the list of validators and
// their state.

// LiveState is what is known about a network's keys at the time of a restore.
type LiveState struct {
	// Network is the ValidatorNetwork in the cluster; nil if there is none.
	Network *v1alpha1.ValidatorNetwork
	// ReplacedAddresses are consensus addresses that the chain has replaced with other keys.
	ReplacedAddresses []string
}

// removeUnsafeKeys removes from the backup's Secrets the private consensus keys that must no longer sign in this
// network. If a key has moved to another signer and spec.keys.publicEntry is set, the public key is stored in its
// place. backedUp is the network in the backup. The result describes the removed keys, by Secret.
func removeUnsafeKeys(data secretData, backedUp *v1alpha1.ValidatorNetwork, validators roster.Ordinals, live LiveState) map[string][]string {
	layout, removed := roster.LayoutOf(backedUp), map[string][]string{}
	knownEntries := backedUp.Status.Roster
	if live.Network != nil {
		knownEntries = slices.Concat(live.Network.Status.Roster, knownEntries)
	}
	for _, ordinal := range validators {
		id, dataKey := keySecretID(backedUp, ordinal), layout.ConsensusKeyEntry(ordinal)
		publicKey, err := keys.ParseConsensus(data[id][dataKey])
		if err != nil { // no private key that a node could load
			continue
		}
		address := keys.Address(publicKey)
		reason := cmp.Or(keyMovedReason(knownEntries, address), clusterChangeReason(layout, ordinal, live.Network))
		switch {
		case isBeingRotated(knownEntries, address) || slices.Contains(live.ReplacedAddresses, address):
			reason = "the key was rotated or is being rotated; add the validator's current key"
		case reason == "": // the key is safe to restore
			continue
		case backedUp.Spec.Keys.PublicEntry != "":
			publicJSON := fmt.Appendf(nil, `{"type":"tendermint/PubKeyEd25519","value":%q}`, base64.StdEncoding.EncodeToString(publicKey))
			data[id][layout.ExpandPlaceholders(backedUp.Spec.Keys.PublicEntry, ordinal)] = publicJSON
		}
		delete(data[id], dataKey)
		removed[id] = append(removed[id], fmt.Sprintf("the private consensus key of %s: %s", layout.Name(ordinal), reason))
	}
	return removed
}

// keyMovedReason returns why another signer might hold the key of a consensus address; empty if status.roster shows no
// reason.
func keyMovedReason(roster []v1alpha1.RosterEntry, address string) string {
	for _, entry := range roster {
		transition := entry.Transition
		inHandover := transition != nil && transition.Kind == v1alpha1.TransitionHandover
		switch {
		case inHandover && (entry.Address == address || transition.ToKey == address):
			return "a handover is in progress"
		case entry.Address != address: // the entry is about another key
		case isHandedOver(entry):
			return "the key was handed over to another network"
		case entry.RemoteSigner:
			return "a remote signer holds the key"
		}
	}
	return ""
}

func isBeingRotated(roster []v1alpha1.RosterEntry, address string) bool {
	return slices.ContainsFunc(roster, func(entry v1alpha1.RosterEntry) bool {
		return entry.Transition != nil && entry.Transition.Kind == v1alpha1.TransitionRotate && entry.Transition.FromKey == address
	})
}

func isHandedOver(entry v1alpha1.RosterEntry) bool { return chain.Status(entry.State) == chain.Moved }
