package backup

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
)

// This file finds out which private keys a new backup has, and which it lacks.

// Gaps describes what a backup lacks, with a line for each cause.
type Gaps struct {
	// Failures are keys that belong in a Secret, or a genesis that Rollcall has generated.
	Failures []string
	// Elsewhere are consensus keys that belong in no Secret of this network.
	Elsewhere []string
}

// expectation lists the validators whose keys must exist.
type expectation struct{ consensus, operator roster.Ordinals }

// expectedKeys requires the consensus key of every member and staked validator, and both keys of every validator that
// the genesis Job has generated, unless it is retired. Other operator keys may be kept outside the cluster.
func expectedKeys(n *v1alpha1.ValidatorNetwork, layout roster.Layout, genesis *Genesis) (expected expectation) {
	expected.consensus = layout.Members()
	if !layout.HasMembers() {
		expected.consensus, _ = layout.ValidatorsForCount(int(network.TargetCount(n, network.CountInputs{}))) // fewer names may be listed
	}
	for _, entry := range n.Status.Roster {
		if chain.Status(entry.State).IsEligible() {
			expected.consensus = append(expected.consensus, int(entry.Ordinal))
		}
	}
	for _, generated := range genesis.summary().Nodes {
		ordinal, isListed := layout.Ordinal(generated.Name)
		if !isListed || layout.IsRetired(ordinal) {
			continue
		}
		expected.consensus = append(expected.consensus, ordinal)
		if generated.Account != "" && census.OperatorEntry(n, ordinal) != "" {
			expected.operator = append(expected.operator, ordinal)
		}
	}
	return expectation{expected.consensus.Union(nil), expected.operator.Union(nil)}
}

// inspectKeys returns the validators' private keys in the Secrets, and adds the missing keys to gaps. It parses each
// key, because a Secret can hold the keys of several validators, or no private key.
func inspectKeys(n *v1alpha1.ValidatorNetwork, validators roster.Ordinals, expected expectation, data secretData, gaps *Gaps) (held []HeldKey) {
	layout, namesByGap := roster.LayoutOf(n), map[gap][]string{}
	for _, ordinal := range validators {
		name, entry := layout.Name(ordinal), rosterEntry(n, ordinal)
		secret := data[keySecretID(n, ordinal)]
		if key, err := keys.ParseConsensus(secret[layout.ConsensusKeyEntry(ordinal)]); err == nil {
			held = append(held, HeldKey{name, ConsensusKey, keys.Address(key)})
		}
		if g := consensusKeyGap(n, layout, entry, secret); g.cause != "" && expected.consensus.Has(ordinal) {
			namesByGap[g] = append(namesByGap[g], name)
		}
		if fingerprint := operatorFingerprint(n, ordinal, data); fingerprint != "" {
			held = append(held, HeldKey{name, OperatorKey, fingerprint})
		} else if expected.operator.Has(ordinal) && !isHandedOver(entry) {
			g := gap{kind: OperatorKey, cause: "its Secret is missing or has no valid key"}
			namesByGap[g] = append(namesByGap[g], name)
		}
	}
	for _, g := range slices.SortedFunc(maps.Keys(namesByGap), func(a, b gap) int { return strings.Compare(a.cause, b.cause) }) {
		if names := namesByGap[g]; g.isElsewhere {
			gaps.Elsewhere = append(gaps.Elsewhere, fmt.Sprintf("no %s key of %s (%s)", g.kind, strings.Join(names, ", "), g.cause))
		} else {
			gaps.Failures = append(gaps.Failures, fmt.Sprintf("no %s key of %s (%s)", g.kind, fault.JoinNames(names), g.cause))
		}
	}
	return held
}

// gap is the reason why a backup lacks a key.
type gap struct {
	kind        KeyKind
	cause       string
	isElsewhere bool
}

// rosterEntry returns a validator's entry in status.roster, or an empty entry with its ordinal.
func rosterEntry(n *v1alpha1.ValidatorNetwork, ordinal int) v1alpha1.RosterEntry {
	for _, entry := range n.Status.Roster {
		if int(entry.Ordinal) == ordinal {
			return entry
		}
	}
	return v1alpha1.RosterEntry{Ordinal: int32(ordinal)}
}

// consensusKeyGap returns why a Secret's data lacks the key that a validator signs with; zero if it has that key.
func consensusKeyGap(n *v1alpha1.ValidatorNetwork, layout roster.Layout, entry v1alpha1.RosterEntry, data map[string][]byte) gap {
	elsewhere := func(cause string) gap { return gap{ConsensusKey, cause, true} }
	missing := func(cause string) gap { return gap{ConsensusKey, cause, false} }
	ordinal := int(entry.Ordinal)
	privateKeyFile, hasPrivateKey := data[layout.ConsensusKeyEntry(ordinal)]
	_, hasPublicKey := data[layout.ExpandPlaceholders(n.Spec.Keys.PublicEntry, ordinal)]
	key, err := keys.ParseConsensus(privateKeyFile)
	switch {
	case isHandedOver(entry): // another ValidatorNetwork runs this validator now
		return elsewhere("the key was handed over: back up the network that has it now")
	case layout.PublicKey(ordinal) != nil: // the spec states a public key only if no Secret has the key
		return elsewhere("the key is in no Secret: back it up from the node's volume or the remote signer")
	case entry.RemoteSigner, hasPublicKey && !hasPrivateKey:
		return elsewhere("back up the key at the remote signer")
	case data == nil:
		return missing("the Secret is missing, or its cluster cannot be read")
	case err != nil:
		return missing("the Secret has no valid private key")
	case keyMovedReason(n.Status.Roster, keys.Address(key)) != "", isBeingRotated(n.Status.Roster, keys.Address(key)):
		return missing("a restore omits a key that is being changed: repeat the backup after the key change")
	case chain.Status(entry.State).IsEligible() && entry.Address != "" && entry.Address != keys.Address(key):
		return missing("the Secret has another key than the one that is staked")
	}
	return gap{}
}

// operatorFingerprint returns the fingerprint of a validator's operator key; empty if no Secret has a valid key.
func operatorFingerprint(n *v1alpha1.ValidatorNetwork, ordinal int, data secretData) string {
	for _, name := range census.KeySecretNames(n, ordinal) {
		if key, err := keys.ParseOperator(data[secretID(n, ordinal, name)][census.OperatorEntry(n, ordinal)]); err == nil {
			return fmt.Sprintf("%.8X", sha256.Sum256(key))
		}
	}
	return ""
}

// Count returns the number of private keys of a kind.
func (k *Keys) Count(kind KeyKind) (count int) {
	for _, key := range k.Held {
		if key.Kind == kind {
			count++
		}
	}
	return count
}
