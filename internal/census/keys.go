package census

import (
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file reads validators' keys from their Secrets, or from status.roster, the list of validators in the
// ValidatorNetwork's status.

// SecretName returns the name of a validator's Secret.
func SecretName(vnet *v1alpha1.ValidatorNetwork, ordinal int) string {
	return roster.LayoutOf(vnet).SecretName(ordinal)
}

// KeySecretNames returns the names of the Secrets that may hold a validator's keys.
func KeySecretNames(vnet *v1alpha1.ValidatorNetwork, ordinal int) (names []string) {
	layout := roster.LayoutOf(vnet)
	// The validator's own Secret holds neither key if the spec has the public consensus key and names no Secret for the
	// node, and the operator key is in a separate Secret.
	if layout.PublicKey(ordinal) == nil || layout.NodeSpec(ordinal).Secret != "" || vnet.Spec.Keys.OperatorSecret == "" {
		names = append(names, layout.SecretName(ordinal))
	}
	if name := OperatorSecretName(vnet, ordinal); name != "" {
		names = append(names, name)
	}
	return names
}

// secretEntryNames returns the names of the data keys that hold a validator's key material in its Secret.
func secretEntryNames(vnet *v1alpha1.ValidatorNetwork, ordinal int) keys.Entries {
	layout, k := roster.LayoutOf(vnet), vnet.Spec.Keys
	return keys.Entries{
		Consensus: layout.ConsensusKeyEntry(ordinal), Public: layout.ExpandPlaceholders(k.PublicEntry, ordinal),
		Operator: OperatorEntry(vnet, ordinal),
	}
}

// LoadKeys reads a validator's keys from the data of its Secret, which several validators may share. The operator key
// is optional. source names the Secret in errors.
func LoadKeys(vnet *v1alpha1.ValidatorNetwork, data map[string][]byte, source string, ordinal int) (keys.Validator, error) {
	entryNames := secretEntryNames(vnet, ordinal)
	if _, hasOperatorKey := data[entryNames.Operator]; !hasOperatorKey {
		entryNames.Operator = ""
	}
	loaded, err := keys.Load(data, source, ordinal, entryNames)
	if err != nil {
		return loaded, fault.New(fault.Config, "%s: %w", roster.LayoutOf(vnet).DisplayName(ordinal), err)
	}
	return withOperatorAddress(vnet, loaded), nil
}

// ReadKeys reads the key material of the given validators, and combines all failures in one error. It does not read a
// separate operator Secret; see WithOperatorKey.
func (col *Collector) ReadKeys(ctx context.Context, ordinals []int) (map[int]keys.Validator, error) {
	keysByOrdinal, errs := queryByOrdinal(ordinals, func(ordinal int) (keys.Validator, error) { return col.readValidatorKeys(ctx, ordinal) })
	if len(errs) > 0 {
		return nil, fault.JoinByOrdinal(errs)
	}
	return keysByOrdinal, nil
}

func (col *Collector) readValidatorKeys(ctx context.Context, ordinal int) (keys.Validator, error) {
	layout := roster.LayoutOf(col.Network)
	// Several nodes may sign for one validator. They all use that validator's keys.
	ordinal = layout.ValidatorOf(ordinal)
	if key := layout.PublicKey(ordinal); key != nil {
		return withOperatorAddress(col.Network, keys.Validator{Ordinal: ordinal, Consensus: key, Source: "spec.workload.nodes"}), nil
	}
	name, namespace := SecretName(col.Network, ordinal), col.Clients.Namespace
	secret, err := col.ClientsOf(ordinal).Kube.CoreV1().Secrets(namespace).Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		neededEntries := secretEntryNames(col.Network, ordinal)
		if col.Network.Spec.Keys.OperatorSecret != "" {
			neededEntries.Operator = ""
		}
		advice := remedy.RestoreKey.WithText("create the Secret with the entries %s", neededEntries).Advice()
		rosterEntries := col.Network.Status.Roster
		if !slices.ContainsFunc(rosterEntries, func(e v1alpha1.RosterEntry) bool { return int(e.Ordinal) == ordinal }) {
			if len(rosterEntries) > 0 {
				advice = remedy.New("%s, or %s", advice, remedy.ChooseCount.WithText("request fewer validators"))
			}
			advice = layout.AppendAddCandidateAdvice(advice, ordinal)
		}
		return keys.Validator{}, fault.New(fault.Config, "load keys of %s: Secret %s/%s does not exist%s",
			col.Layout.DisplayName(ordinal), namespace, name, kube.ClusterSuffix(col.Layout.Cluster(ordinal))).
			WithAdvice("%s", advice)
	}
	if err != nil {
		return keys.Validator{}, kube.WrapAPIError(err, "get", "secrets", namespace, name)
	}
	return LoadKeys(col.Network, secret.Data, "Secret "+namespace+"/"+name, ordinal)
}

// RecordedKey returns a validator's public key from status.roster, if the recorded key matches the recorded
// address.
func (col *Collector) RecordedKey(ordinal int) (validatorKeys keys.Validator, recorded bool) {
	for _, entry := range col.Network.Status.Roster {
		if int(entry.Ordinal) != ordinal {
			continue
		}
		key, err := base64.StdEncoding.DecodeString(entry.PublicKey)
		if err == nil && len(key) == ed25519.PublicKeySize && keys.Address(key) == entry.Address {
			return keys.Validator{
				Ordinal: ordinal, Consensus: key, HasRemoteSigner: entry.RemoteSigner, OperatorAddress: entry.Operator, Source: KeySourceRoster,
			}, true
		}
	}
	return validatorKeys, false
}

// KeySourceRoster is the value of keys.Validator.Source for keys that come from status.roster; see RecordedKey.
const KeySourceRoster = "status.roster"

// findSuppliedKeys handles validators whose move to another cluster has stalled because the private key was missing.
// It sets Validator.HasSuppliedKey if the Secret now holds that key. The field stays false if the Secret cannot be read.
func (col *Collector) findSuppliedKeys(ctx context.Context, census *Census) {
	for _, entry := range col.Network.Status.Roster {
		ordinal, move := int(entry.Ordinal), entry.Transition
		stalled := move != nil && move.ToCluster != "" && move.Stalled != ""
		// Read the Secret only if the move is waiting for the private key:
		//   - The old signer is proven to have stopped, which sets MinSigningHeight.
		//   - The move is within this network. Side is set only for a move to or from another ValidatorNetwork.
		//   - The validator will not use a remote signer, with which the Secret needs no private key.
		if stalled && move.MinSigningHeight > 0 && move.Side == "" &&
			!move.RemoteSigner && census.NodeStates.ByOrdinal[ordinal].ClusterErr == nil {
			secretKeys, err := col.readValidatorKeys(ctx, ordinal)
			census.Get(ordinal).HasSuppliedKey = err == nil && !secretKeys.HasRemoteSigner && keys.Address(secretKeys.Consensus) == move.ToKey
		}
	}
}

// identities returns the public identities of the given validators. It prefers status.roster to the Secrets, so that
// a read-only operation needs no permission to read Secrets.
func (col *Collector) identities(ctx context.Context, ordinals []int) (map[int]chain.Identity, error) {
	ids := map[int]chain.Identity{}
	for _, entry := range col.Network.Status.Roster {
		operatorKnownOrUnneeded := entry.Operator != "" || chain.Status(entry.State) == chain.Unstaked || adapters.IsStakeless(col.Network.Spec.Chain)
		if entry.Address != "" && operatorKnownOrUnneeded {
			ids[int(entry.Ordinal)] = chain.Identity{Operator: entry.Operator, Address: entry.Address}
		}
	}
	missing := slices.DeleteFunc(slices.Clone(ordinals), func(ordinal int) bool { _, ok := ids[ordinal]; return ok })
	missingKeys, err := col.ReadKeys(ctx, missing)
	if err != nil {
		return nil, err
	}
	for ordinal, validatorKeys := range missingKeys {
		id, err := col.Adapter.Identity(validatorKeys)
		if err != nil {
			return nil, err
		}
		ids[ordinal] = id
	}
	return ids, nil
}
