package census

import (
	"context"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file checks which consensus key a validator's next pod would get from its Secret. The result is stored as
// KeyMismatch in the validator's entry of status.roster, the list of validators in the ValidatorNetwork's status. The
// value is empty for the right key. Otherwise it is the address of the wrong key, or one of the constants below.

// The values of RosterEntry.KeyMismatch that are not addresses.
const (
	// SecretPublicOnly means that the Secret has only the public key, although the validator has no remote signer.
	SecretPublicOnly = "PublicOnly"
	// SecretUnusable means that the Secret is missing, or has no valid consensus key.
	SecretUnusable = "Unusable"
)

// secretsTimeout bounds the reads of Secrets, so that they do not delay the automatic repair of a validator.
const secretsTimeout = 5 * time.Second

// KeyMismatchOf returns the value of RosterEntry.KeyMismatch for the keys in a validator's Secret.
func KeyMismatchOf(vnet *v1alpha1.ValidatorNetwork, entry v1alpha1.RosterEntry, validatorKeys keys.Validator) string {
	if validatorKeys.HasRemoteSigner && entry.RemoteSigner {
		// The remote signer has the key, so the public key in the Secret does not matter.
		return ""
	}
	entry.KeyMismatch = keys.Address(validatorKeys.Consensus)
	if entry.KeyMismatch == entry.Address && validatorKeys.HasRemoteSigner && remoteSignersAreRecorded(vnet) {
		entry.KeyMismatch = SecretPublicOnly
	}
	return effectiveKeyMismatch(entry)
}

// effectiveKeyMismatch returns the KeyMismatch of a roster entry. It returns "" if a key rotation, a handover or an
// unstake has since made the mismatch harmless.
func effectiveKeyMismatch(entry v1alpha1.RosterEntry) string {
	needsPrivateKey := !entry.RemoteSigner && entry.Power > 0
	switch {
	case !dependsOnSecret(entry), entry.KeyMismatch == entry.Address:
		return ""
	case entry.KeyMismatch == SecretPublicOnly && !needsPrivateKey:
		return ""
	case entry.KeyMismatch == SecretUnusable && awaitsIncomingKey(entry):
		return "" // the pod does not sign before the handover is complete
	}
	return entry.KeyMismatch
}

// dependsOnSecret reports whether a wrong key in a validator's Secret would do harm, by costing signatures or by
// causing a double signature.
func dependsOnSecret(entry v1alpha1.RosterEntry) bool {
	return entry.Address != "" && (chain.Status(entry.State).IsEligible() || awaitsIncomingKey(entry))
}

// awaitsIncomingKey reports whether a validator's key is being handed over to this network. Until the key arrives, the
// validator's node runs with a temporary key, whose address is in entry.Address.
func awaitsIncomingKey(entry v1alpha1.RosterEntry) bool {
	return chain.Status(entry.State) == chain.Moved && !entry.RemoteSigner
}

// remoteSignersAreRecorded reports whether status.roster can be trusted to mark the validators that use a remote
// signer. Those marks are written by load-keys, an early step in the workflow of an operation. The function therefore
// looks for an operation that has got past that step. It ignores rolling restarts and upgrades, because Rollcall's
// automatic repair can run those without load-keys.
func remoteSignersAreRecorded(vnet *v1alpha1.ValidatorNetwork) bool {
	completedLoadKeys := func(op v1alpha1.Operation) bool {
		// IsResumable marks the operations that the automatic repair can run. op.Step is the step that the operation
		// has reached, so it must be past the first steps.
		return !operation.Get(op.Type).IsResumable && !slices.Contains([]string{"", "acquire-lock", "load-keys"}, op.Step)
	}
	if last := vnet.Status.LastOperation; last != nil && completedLoadKeys(*last) {
		return true
	}
	// HasSetValidatorCount means that an operation has set the validator count, which happens after load-keys.
	return slices.ContainsFunc(vnet.Status.History, completedLoadKeys) || roster.HasSetValidatorCount(vnet)
}

// updatedRosterEntry returns a copy of a validator's roster entry, with the address, the key mismatch, the staking
// state and the power that the census has observed.
func updatedRosterEntry(vnet *v1alpha1.ValidatorNetwork, validator Validator) v1alpha1.RosterEntry {
	e := v1alpha1.RosterEntry{Ordinal: int32(validator.Ordinal)}
	if i := slices.IndexFunc(vnet.Status.Roster, func(r v1alpha1.RosterEntry) bool { return r.Ordinal == e.Ordinal }); i >= 0 {
		e = vnet.Status.Roster[i]
	}
	e.Address, e.KeyMismatch = validator.Identity.Address, validator.KeyMismatch
	e.State, e.Power = v1alpha1.BondState(validator.StakingRecord.Status), validator.Power()
	return e
}

// addRecordedKeyMismatches sets Validator.KeyMismatch from the roster, so that a census needs no permission for Secrets.
func (c *Census) addRecordedKeyMismatches(vnet *v1alpha1.ValidatorNetwork) {
	for _, entry := range vnet.Status.Roster {
		if entry.KeyMismatch == "" {
			continue
		}
		if validator := c.Get(int(entry.Ordinal)); validator != nil {
			validator.KeyMismatch = entry.KeyMismatch
			validator.KeyMismatch = effectiveKeyMismatch(updatedRosterEntry(vnet, *validator))
		}
	}
}

// Ordinals returns the ordinals of the validators.
func (c *Census) Ordinals() (all roster.Ordinals) {
	for _, validator := range c.Validators {
		all = append(all, validator.Ordinal)
	}
	return all
}

// RefreshKeyMismatches updates Validator.KeyMismatch for the given validators. If a Secret cannot be read, the recorded
// value stays.
func (col *Collector) RefreshKeyMismatches(ctx context.Context, census *Census, ordinals roster.Ordinals) {
	var selected []v1alpha1.RosterEntry
	for _, validator := range census.Validators {
		if ordinals.Has(validator.Ordinal) {
			selected = append(selected, updatedRosterEntry(col.Network, validator))
		}
	}
	for ordinal, mismatch := range col.ReadKeyMismatches(ctx, census.NodeStates, selected) {
		census.Get(ordinal).KeyMismatch = mismatch
	}
}

// secretRef identifies a Secret, which several validators may share.
type secretRef struct{ cluster, name string }

// ReadKeyMismatches returns the current value of KeyMismatch for roster entries, by ordinal. It omits those whose
// Secret cannot be read. It makes one request for each Secret, and needs no chain node.
func (col *Collector) ReadKeyMismatches(ctx context.Context, nodeStates *workload.NodeStates, rosterEntries []v1alpha1.RosterEntry) map[int]string {
	layout, mismatchByOrdinal := roster.LayoutOf(col.Network), map[int]string{}
	var secrets []secretRef
	entriesBySecret := map[secretRef][]v1alpha1.RosterEntry{}
	for _, e := range rosterEntries {
		ordinal := int(e.Ordinal)
		switch {
		case !dependsOnSecret(e), layout.PublicKey(ordinal) != nil:
			mismatchByOrdinal[ordinal] = ""
		case nodeStates.ByOrdinal[ordinal].ClusterErr == nil:
			ref := secretRef{layout.Cluster(ordinal), layout.SecretName(ordinal)}
			if entriesBySecret[ref] == nil {
				secrets = append(secrets, ref)
			}
			entriesBySecret[ref] = append(entriesBySecret[ref], e)
		}
	}
	if len(secrets) == 0 {
		return mismatchByOrdinal
	}
	ctx, cancel := context.WithTimeout(ctx, secretsTimeout)
	defer cancel()
	mismatches := concurrent.Map(secrets, maxConcurrentRequests, func(ref secretRef) []string {
		return col.keyMismatchesInSecret(ctx, ref, entriesBySecret[ref])
	})
	for i, ref := range secrets {
		for j, mismatch := range mismatches[i] {
			mismatchByOrdinal[int(entriesBySecret[ref][j].Ordinal)] = mismatch
		}
	}
	return mismatchByOrdinal
}

// keyMismatchesInSecret returns the value of KeyMismatch for each validator of one Secret; nil if the Secret cannot
// be read.
func (col *Collector) keyMismatchesInSecret(ctx context.Context, ref secretRef, rosterEntries []v1alpha1.RosterEntry) (mismatches []string) {
	var data map[string][]byte
	secret, err := col.Clients.ForCluster(ref.cluster).Kube.CoreV1().Secrets(col.Clients.Namespace).Get(ctx, ref.name, metav1.GetOptions{})
	if err == nil {
		data = secret.Data
	} else if !apierrors.IsNotFound(err) {
		return nil
	}
	for _, e := range rosterEntries {
		names := secretEntryNames(col.Network, int(e.Ordinal))
		names.Operator = "" // a pod does not need the operator key
		if loaded, err := keys.Load(data, ref.name, int(e.Ordinal), names); err == nil {
			mismatches = append(mismatches, KeyMismatchOf(col.Network, e, loaded))
		} else {
			e.KeyMismatch = SecretUnusable
			mismatches = append(mismatches, effectiveKeyMismatch(e))
		}
	}
	return mismatches
}

// describeKeyMismatch describes what a validator's Secret holds in place of its key; empty if the next pod gets the
// right key. It is also empty during a key rotation or a handover. The Secret was then changed on purpose, and that
// operation reports its own failures.
func describeKeyMismatch(entry v1alpha1.RosterEntry) string {
	pending := entry.Transition
	if pending != nil && (pending.Kind == v1alpha1.TransitionRotate || pending.Kind == v1alpha1.TransitionHandover) {
		return ""
	}
	const consequence = ", so its next pod would not sign"
	switch key := effectiveKeyMismatch(entry); {
	case key == "":
		return ""
	case key == SecretUnusable:
		return "its Secret is missing or has no valid consensus key" + consequence
	case key == SecretPublicOnly:
		return "its Secret holds only the public key" + consequence
	case awaitsIncomingKey(entry):
		return fmt.Sprintf("its Secret holds consensus key %s, which no handover has accepted, so its next pod could double-sign", key)
	default:
		return fmt.Sprintf("its Secret holds consensus key %s instead of the staked key %s%s", key, entry.Address, consequence)
	}
}
