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

// withhold removes the private consensus keys that must not sign here from the Secrets of the
// backed-up network n. A key that has moved is replaced with its public half. The result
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
			all[name][order.Expand(n.Spec.Keys.PublicEntry, ordinal)] = fmt.Appendf(nil, `{"type":"tendermint/PubKeyEd25519","value":%q}`, base64.StdEncoding.EncodeToString(public))
		}
		delete(all[name], entry)
		withheld[name] = append(withheld[name], fmt.Sprintf("the private consensus key of %s: %s", order.Name(ordinal), reason))
	}
	return withheld
}

// moved returns why another signer may hold the key with the address; empty if no entry shows that.
func moved(roster []v1alpha1.RosterEntry, address string) string {
	for _, e := range roster {
		switch t := e.Transition; {
		case t != nil && t.Kind == v1alpha1.TransitionHandover && (e.Address == address || t.ToKey == address):
			return "a handover is in progress"
		case e.Address != address:
		case elsewhere(e):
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

func elsewhere(e v1alpha1.RosterEntry) bool { return chain.Status(e.State) == chain.Moved }
