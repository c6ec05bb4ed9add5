package census

import (
	"context"
	"errors"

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

// This file finds a validator's operator key, the account key that signs its staking transactions, and the address of
// that account. A validator is identified by its ordinal, its number in the network. status.roster is the list of
// validators in the ValidatorNetwork's status.

// ErrNoOperatorKey is wrapped by the error for a transaction whose operator key is not in the cluster.
var ErrNoOperatorKey = errors.New("its operator key is not in the cluster")

// OperatorSecretName returns the name of the Secret that holds only a validator's operator key. It
// is empty if the network has no such Secrets, or reads no operator key.
func OperatorSecretName(vnet *v1alpha1.ValidatorNetwork, ordinal int) string {
	if OperatorEntry(vnet, ordinal) == "" {
		return ""
	}
	return roster.LayoutOf(vnet).ExpandPlaceholders(vnet.Spec.Keys.OperatorSecret, ordinal)
}

// OperatorEntry returns the name of the data key under which a Secret stores a validator's operator key. It is empty
// if Rollcall reads no operator key, as with offline signing.
func OperatorEntry(vnet *v1alpha1.ValidatorNetwork, ordinal int) string {
	if vnet.Spec.Keys.Offline {
		return ""
	}
	return roster.LayoutOf(vnet).ExpandPlaceholders(adapters.OperatorEntry(vnet.Spec), ordinal)
}

// WithOperatorKey adds the operator key to a validator's keys, so that a transaction can be signed. It returns the
// keys unchanged if they already include the operator key, or if the network needs none.
func (col *Collector) WithOperatorKey(ctx context.Context, validatorKeys keys.Validator) (keys.Validator, error) {
	entry := OperatorEntry(col.Network, validatorKeys.Ordinal)
	if entry == "" || len(validatorKeys.Operator) > 0 {
		return validatorKeys, nil
	}
	name, namespace := OperatorSecretName(col.Network, validatorKeys.Ordinal), col.Clients.Namespace
	if name == "" {
		name = SecretName(col.Network, validatorKeys.Ordinal)
	}
	cluster := col.Layout.Cluster(validatorKeys.Ordinal)
	if validatorKeys.Source == KeySourceRoster {
		// The keys came from status.roster, which means that the validator's cluster is unreachable. Look for the
		// operator key in this process's own cluster instead.
		cluster = col.Clients.Cluster
	}
	secret, err := col.Clients.ForCluster(cluster).Kube.CoreV1().Secrets(namespace).Get(ctx, name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err), err == nil && secret.Data[entry] == nil:
		return validatorKeys, fault.New(fault.Config, "%s needs a transaction, but %w", col.Layout.DisplayName(validatorKeys.Ordinal), ErrNoOperatorKey).
			WithAdvice("%s, or set spec.keys.offline to sign outside the cluster",
				remedy.SupplyOperatorKey.WithText("store the key as entry %s of Secret %s/%s%s", entry, namespace, name, kube.ClusterSuffix(cluster)))
	case err != nil:
		return validatorKeys, kube.WrapAPIError(err, "get", "secrets", namespace, name)
	}
	validatorKeys.Source = "Secret " + namespace + "/" + name
	validatorKeys.Operator, err = keys.LoadOperator(secret.Data, validatorKeys.Source, entry)
	return validatorKeys, err
}

// withOperatorAddress adds the operator address from the spec, or else from status.roster. If the validator's Secret
// has an operator key, the address follows from that key, and status.roster is not used. The workflow step load-keys
// checks that the key matches the recorded address.
func withOperatorAddress(vnet *v1alpha1.ValidatorNetwork, validatorKeys keys.Validator) keys.Validator {
	validatorKeys.OperatorAddress = vnet.Spec.Stake.Profile(roster.LayoutOf(vnet).Name(validatorKeys.Ordinal)).Operator
	if validatorKeys.OperatorAddress != "" || len(validatorKeys.Operator) > 0 {
		return validatorKeys
	}
	for _, entry := range vnet.Status.Roster {
		if int(entry.Ordinal) == validatorKeys.Ordinal && recordedOperatorApplies(entry, keys.Address(validatorKeys.Consensus)) {
			validatorKeys.OperatorAddress = entry.Operator
		}
	}
	return validatorKeys
}

// recordedOperatorApplies reports whether the operator address in an entry of status.roster is still valid. address is
// the consensus address of the key that is now in the validator's Secret. The recorded operator expires with the stake,
// because a user may then give the validator another operator account.
func recordedOperatorApplies(entry v1alpha1.RosterEntry, address string) bool {
	switch chain.Status(entry.State) {
	case chain.Bonded, chain.Waiting, chain.Jailed, chain.Moved:
		return true
	case chain.Unstaking, chain.Tombstoned: // with a new consensus key, it is a new validator
		return entry.Address == address
	}
	return entry.Transition != nil // without a stake, the address is valid only during an unfinished change
}
