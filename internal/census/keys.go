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

// SecretName returns the name of a validator's Secret.
func SecretName(n *v1alpha1.ValidatorNetwork, ordinal int) string {
	return roster.OrderOf(n).Secret(ordinal)
}

// entries returns the names of the data keys that hold a validator's key material in its Secret.
func entries(n *v1alpha1.ValidatorNetwork, ordinal int) keys.Entries {
	order, k := roster.OrderOf(n), n.Spec.Keys
	return keys.Entries{
		Consensus: order.ConsensusEntry(ordinal), Public: order.Expand(k.PublicEntry, ordinal),
		Operator: OperatorEntry(n, ordinal),
	}
}

// LoadKeys reads a validator's keys from the data of its Secret, which several validators may share. The operator
// key is optional.
func LoadKeys(n *v1alpha1.ValidatorNetwork, data map[string][]byte, source string, ordinal int) (keys.Validator, error) {
	e := entries(n, ordinal)
	if _, has := data[e.Operator]; !has {
		e.Operator = ""
	}
	k, err := keys.Load(data, source, ordinal, e)
	if err != nil {
		return k, fault.New(fault.Config, "%s: %w", roster.OrderOf(n).Title(ordinal), err)
	}
	return withOperatorAddress(n, k), nil
}

// Keys reads the key material of the given validators, and combines all failures in one error. It does not read a
// separate operator Secret; see WithOperatorKey.
func (t *Taker) Keys(ctx context.Context, ordinals []int) (map[int]keys.Validator, error) {
	all, errs := queryByOrdinal(ordinals, func(o int) (keys.Validator, error) { return t.key(ctx, o) })
	if len(errs) > 0 {
		return nil, fault.ByOrdinal(errs)
	}
	return all, nil
}

func (t *Taker) key(ctx context.Context, ordinal int) (keys.Validator, error) {
	order := roster.OrderOf(t.Network)
	ordinal = order.ValidatorOf(ordinal)
	if key := order.PublicKey(ordinal); key != nil {
		return withOperatorAddress(t.Network, keys.Validator{Ordinal: ordinal, Consensus: key, Source: "spec.workload.nodes"}), nil
	}
	name, ns := SecretName(t.Network, ordinal), t.Clients.Namespace
	s, err := t.ClientsOf(ordinal).Kube.CoreV1().Secrets(ns).Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		needed := entries(t.Network, ordinal)
		if t.Network.Spec.Keys.OperatorSecret != "" {
			needed.Operator = ""
		}
		next := remedy.RestoreKey.As("create the Secret with the entries %s", needed).Advice()
		enrolled := t.Network.Status.Roster
		if !slices.ContainsFunc(enrolled, func(e v1alpha1.RosterEntry) bool { return int(e.Ordinal) == ordinal }) {
			if len(enrolled) > 0 {
				next = remedy.New("%s, or %s", next, remedy.ChooseCount.As("request fewer validators"))
			}
			next = order.OrAddCandidate(next, ordinal)
		}
		return keys.Validator{}, fault.New(fault.Config, "load keys of %s: Secret %s/%s does not exist%s",
			t.Order.Title(ordinal), ns, name, kube.InCluster(t.Order.Cluster(ordinal))).
			Hint("%s", next)
	}
	if err != nil {
		return keys.Validator{}, kube.Explain(err, "get", "secrets", ns, name)
	}
	return LoadKeys(t.Network, s.Data, "Secret "+ns+"/"+name, ordinal)
}

// RecordedKey returns a validator's public key from status.roster, if the recorded key matches the recorded
// address.
func (t *Taker) RecordedKey(ordinal int) (k keys.Validator, recorded bool) {
	for _, e := range t.Network.Status.Roster {
		if int(e.Ordinal) != ordinal {
			continue
		}
		key, err := base64.StdEncoding.DecodeString(e.PublicKey)
		if err == nil && len(key) == ed25519.PublicKeySize && keys.Address(key) == e.Address {
			return keys.Validator{Ordinal: ordinal, Consensus: key, Remote: e.RemoteSigner, OperatorAddress: e.Operator, Source: RosterSource}, true
		}
	}
	return k, false
}

// RosterSource is the source of the keys that RecordedKey returns.
const RosterSource = "status.roster"

// findSuppliedKeys sets Validator.KeySupplied for stalled moves between clusters. It stays false if the Secret
// cannot be read.
func (t *Taker) findSuppliedKeys(ctx context.Context, c *Census) {
	for _, e := range t.Network.Status.Roster {
		o, move := int(e.Ordinal), e.Transition
		stalled := move != nil && move.ToCluster != "" && move.Stalled != ""
		if stalled && move.MinSigningHeight > 0 && move.Side == "" &&
			!move.RemoteSigner && c.Units.Each[o].Unknown == nil {
			k, err := t.key(ctx, o)
			c.Get(o).KeySupplied = err == nil && !k.Remote && keys.Address(k.Consensus) == move.ToKey
		}
	}
}

// identities returns the public identities of the given validators. It prefers status.roster to the Secrets, so
// that a read-only step needs no permission to read Secrets.
func (t *Taker) identities(ctx context.Context, ordinals []int) (map[int]chain.Identity, error) {
	ids := map[int]chain.Identity{}
	for _, r := range t.Network.Status.Roster {
		operatorSettled := r.Operator != "" || chain.Status(r.State) == chain.Unstaked || adapters.Stakeless(t.Network.Spec.Chain)
		if r.Address != "" && operatorSettled {
			ids[int(r.Ordinal)] = chain.Identity{Operator: r.Operator, Address: r.Address}
		}
	}
	missing := slices.DeleteFunc(slices.Clone(ordinals), func(o int) bool { _, ok := ids[o]; return ok })
	ks, err := t.Keys(ctx, missing)
	if err != nil {
		return nil, err
	}
	for o, k := range ks {
		id, err := t.Adapter.Identity(k)
		if err != nil {
			return nil, err
		}
		ids[o] = id
	}
	return ids, nil
}
