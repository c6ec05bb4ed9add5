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

// Present is what is known about a network's keys at the time of a restore.
type Present struct {
	// Live is the ValidatorNetwork in the cluster; nil if there is none.
	Live *v1alpha1.ValidatorNetwork
	// Replaced are consensus addresses that the chain has replaced with other keys.
	Replaced []string
}

// withhold removes from the backup's Secrets the private consensus keys that must no longer sign in this
// network. A key that has moved is replaced with its public key. n is the backed-up network. The result
// describes the removed keys, by Secret.
func withhold(all secrets, n *v1alpha1.ValidatorNetwork, now Present) map[string][]string {
	order, withheld := roster.OrderOf(n), map[string][]string{}
	known := n.Status.Roster
	if now.Live != nil {
		known = slices.Concat(now.Live.Status.Roster, known)
	}
	for _, e := range n.Status.Roster {
		ordinal := int(e.Ordinal)
		name, entry := keySecretID(n, ordinal), order.ConsensusEntry(ordinal)
		public, err := keys.ParseConsensus(all[name][entry])
		if err != nil { // no private key that a node could load
			continue
		}
		address := keys.Address(public)
		reason := cmp.Or(moved(known, address), relocated(order, ordinal, now.Live))
		switch {
		case rotated(known, address) || slices.Contains(now.Replaced, address):
			reason = "the key was rotated or is being rotated; add the validator's current key"
		case reason == "":
			continue
		case n.Spec.Keys.PublicEntry != "":
			publicJSON := fmt.Appendf(nil, `{"type":"tendermint/PubKeyEd25519","value":%q}`, base64.StdEncoding.EncodeToString(public))
			all[name][order.Expand(n.Spec.Keys.PublicEntry, ordinal)] = publicJSON
		}
		delete(all[name], entry)
		withheld[name] = append(withheld[name], fmt.Sprintf("the private consensus key of %s: %s", order.Name(ordinal), reason))
	}
	return withheld
}

// moved returns why another signer may hold the key of a consensus address; empty if status.roster shows no
// reason.
func moved(roster []v1alpha1.RosterEntry, address string) string {
	for _, e := range roster {
		t := e.Transition
		inHandover := t != nil && t.Kind == v1alpha1.TransitionHandover
		switch {
		case inHandover && (e.Address == address || t.ToKey == address):
			return "a handover is in progress"
		case e.Address != address:
		case handedOver(e):
			return "the key was handed over to another network"
		case e.RemoteSigner:
			return "a remote signer holds the key"
		}
	}
	return ""
}

func rotated(roster []v1alpha1.RosterEntry, address string) bool {
	return slices.ContainsFunc(roster, func(e v1alpha1.RosterEntry) bool {
		return e.Transition != nil && e.Transition.Kind == v1alpha1.TransitionRotate && e.Transition.FromKey == address
	})
}

func handedOver(e v1alpha1.RosterEntry) bool { return chain.Status(e.State) == chain.Moved }
