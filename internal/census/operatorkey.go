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

// ErrNoOperatorKey is wrapped by the error for a transaction whose operator key is not in the cluster.
var ErrNoOperatorKey = errors.New("its operator key is not in the cluster")

// OperatorSecretName returns the name of the Secret that holds only a validator's operator key. It
// is empty if the network has no such Secrets, or reads no operator key.
func OperatorSecretName(n *v1alpha1.ValidatorNetwork, ordinal int) string {
	if OperatorEntry(n, ordinal) == "" {
		return ""
	}
	return roster.OrderOf(n).Expand(n.Spec.Keys.OperatorSecret, ordinal)
}

// OperatorEntry is the Secret entry with a validator's operator key; empty if none is read.
func OperatorEntry(n *v1alpha1.ValidatorNetwork, ordinal int) string {
	if n.Spec.Keys.Offline {
		return ""
	}
	return roster.OrderOf(n).Expand(adapters.OperatorEntry(n.Spec), ordinal)
}

// WithOperatorKey adds the operator key to a validator's keys, for a transaction. It returns k
// unchanged if k has the key, or if the network needs none.
func (t *Taker) WithOperatorKey(ctx context.Context, k keys.Validator) (keys.Validator, error) {
	entry := OperatorEntry(t.Network, k.Ordinal)
	if entry == "" || len(k.Operator) > 0 {
		return k, nil
	}
	name, ns := OperatorSecretName(t.Network, k.Ordinal), t.Clients.Namespace
	if name == "" {
		name = SecretName(t.Network, k.Ordinal)
	}
	cluster := t.Order.Cluster(k.Ordinal)
	if k.Source == RosterSource { // the validator's own cluster cannot be read
		cluster = t.Clients.Cluster
	}
	s, err := t.Clients.In(cluster).Kube.CoreV1().Secrets(ns).Get(ctx, name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err), err == nil && s.Data[entry] == nil:
		return k, fault.New(fault.Config, "%s needs a transaction, but %w", t.Order.Title(k.Ordinal), ErrNoOperatorKey).
			Hint("%s, or set spec.keys.offline to sign outside the cluster",
				remedy.SupplyOperatorKey.As("store the key as entry %s of Secret %s/%s%s", entry, ns, name, kube.InCluster(cluster)))
	case err != nil:
		return k, kube.Explain(err, "get", "secrets", ns, name)
	}
	k.Source = "Secret " + ns + "/" + name
	k.Operator, err = keys.LoadOperator(s.Data, k.Source, entry)
	return k, err
}

// withOperatorAddress adds the operator address from the spec or from status.roster. If the validator's own Secret
// has an operator key, only the spec is used: the step load-keys compares that key with the roster.
func withOperatorAddress(n *v1alpha1.ValidatorNetwork, k keys.Validator) keys.Validator {
	k.OperatorAddress = n.Spec.Stake.Profile(roster.OrderOf(n).Name(k.Ordinal)).Operator
	if k.OperatorAddress != "" || len(k.Operator) > 0 {
		return k
	}
	for _, e := range n.Status.Roster {
		if int(e.Ordinal) == k.Ordinal && bindsOperator(e, keys.Address(k.Consensus)) {
			k.OperatorAddress = e.Operator
		}
	}
	return k
}

// bindsOperator reports whether the operator in a roster entry still applies to the validator whose Secret holds
// the given consensus address. A validator without a stake may change its operator.
func bindsOperator(e v1alpha1.RosterEntry, address string) bool {
	switch chain.Status(e.State) {
	case chain.Bonded, chain.Waiting, chain.Jailed, chain.Moved:
		return true
	case chain.Unstaking, chain.Tombstoned:
		return e.Address == address
	}
	return e.Transition != nil
}
