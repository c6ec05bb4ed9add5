package backup

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// Contents describes the private keys in a backup.
type Contents struct {
	// ConsensusKeys and OperatorKeys count the validators whose key of that kind is included.
	ConsensusKeys, OperatorKeys int
	// Warnings name all validators whose consensus key is missing, with one line for each cause.
	Warnings []string
}

// contentsOf counts the private keys of the validators in status.roster. It parses each key and does not just count the
// Secrets, because a Secret can hold the keys of several validators, or no private key.
func contentsOf(n *v1alpha1.ValidatorNetwork, data secretData) (contents Contents) {
	layout, namesByCause := roster.LayoutOf(n), map[string][]string{}
	for _, entry := range n.Status.Roster {
		ordinal := int(entry.Ordinal)
		if cause := missingConsensusKeyReason(n, layout, entry, data[keySecretID(n, ordinal)]); cause != "" {
			namesByCause[cause] = append(namesByCause[cause], layout.Name(ordinal))
		} else {
			contents.ConsensusKeys++
		}
		holdsOperatorKey := func(secret string) bool {
			_, err := keys.ParseOperator(data[secretID(n, ordinal, secret)][census.OperatorEntry(n, ordinal)])
			return err == nil
		}
		if holdsOperatorKey(census.SecretName(n, ordinal)) || holdsOperatorKey(census.OperatorSecretName(n, ordinal)) {
			contents.OperatorKeys++
		}
	}
	for _, cause := range slices.Sorted(maps.Keys(namesByCause)) {
		contents.Warnings = append(contents.Warnings, fmt.Sprintf("no consensus key of %s (%s)", strings.Join(namesByCause[cause], ", "), cause))
	}
	return contents
}

// missingConsensusKeyReason returns why a Secret's data lacks the key that a validator signs with; empty if it has that key.
func missingConsensusKeyReason(n *v1alpha1.ValidatorNetwork, layout roster.Layout, entry v1alpha1.RosterEntry, data map[string][]byte) string {
	ordinal := int(entry.Ordinal)
	privateKeyFile, hasPrivateKey := data[layout.ConsensusKeyEntry(ordinal)]
	_, hasPublicKey := data[layout.ExpandPlaceholders(n.Spec.Keys.PublicEntry, ordinal)]
	key, err := keys.ParseConsensus(privateKeyFile)
	switch {
	case isHandedOver(entry): // another ValidatorNetwork runs this validator now
		return "the key was handed over: back up the network that has it now"
	case layout.PublicKey(ordinal) != nil: // the spec states a public key only if no Secret has the key
		return "the key is in no Secret: back it up from the node's volume or the remote signer"
	case entry.RemoteSigner, hasPublicKey && !hasPrivateKey:
		return "back up the key at the remote signer"
	case data == nil && layout.ToleratesUnreachableCluster(ordinal):
		return "the validator has left, and its cluster cannot be read"
	case err != nil:
		return "the Secret has no valid private key: correct it and repeat the backup"
	case entry.Address != "" && entry.Address != keys.Address(key):
		return "the Secret has a different key than the roster: keep an earlier backup, and repeat this one after the key change"
	case keyMovedReason(n.Status.Roster, keys.Address(key)) != "", isBeingRotated(n.Status.Roster, keys.Address(key)):
		return "a restore omits a key that is being changed: repeat the backup after the key change"
	}
	return ""
}
