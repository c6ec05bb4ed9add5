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
// KeyMismatch in the validator's entry of status.roster: empty for the right key, and otherwise the other key's
// address or a constant below.

// The values of RosterEntry.KeyMismatch that are not addresses.
const (
	// SecretPublicOnly means that the Secret has only the public key, although the validator has no remote signer.
	SecretPublicOnly = "PublicOnly"
	// SecretUnusable means that the Secret is missing, or has no valid consensus key.
	SecretUnusable = "Unusable"
)

// secretsTimeout bounds the reads of Secrets, which must not delay a repair.
const secretsTimeout = 5 * time.Second

// SecretKeyOf returns the value of RosterEntry.KeyMismatch for the keys in a validator's Secret.
func SecretKeyOf(n *v1alpha1.ValidatorNetwork, e v1alpha1.RosterEntry, k keys.Validator) string {
	if k.Remote && e.RemoteSigner { // the signer has the key, whichever public key the Secret names
		return ""
	}
	e.KeyMismatch = keys.Address(k.Consensus)
	if e.KeyMismatch == e.Address && k.Remote && signersRecorded(n) {
		e.KeyMismatch = SecretPublicOnly
	}
	return differingKey(e)
}

// differingKey returns an entry's KeyMismatch, unless a rotation, a handover or an unstake has made it harmless.
func differingKey(e v1alpha1.RosterEntry) string {
	needsPrivateKey := !e.RemoteSigner && e.Power > 0
	switch {
	case !dependsOnSecret(e), e.KeyMismatch == e.Address:
		return ""
	case e.KeyMismatch == SecretPublicOnly && !needsPrivateKey:
		return ""
	case e.KeyMismatch == SecretUnusable && awaitsArrival(e):
		return "" // its pod signs nothing yet
	}
	return e.KeyMismatch
}

// dependsOnSecret reports whether another key in a validator's Secret can cost signatures, or cause a second signer.
func dependsOnSecret(e v1alpha1.RosterEntry) bool {
	return e.Address != "" && (chain.Status(e.State).Eligible() || awaitsArrival(e))
}

// awaitsArrival reports whether a validator's key is being handed over to this network. Until then, its node runs
// with a temporary key, which its entry records.
func awaitsArrival(e v1alpha1.RosterEntry) bool {
	return chain.Status(e.State) == chain.Moved && !e.RemoteSigner
}

// signersRecorded reports whether an operation has completed the step load-keys, which records the remote signers
// in the roster. Rolls and upgrades do not count, because reconcile runs them without that step.
func signersRecorded(n *v1alpha1.ValidatorNetwork) bool {
	passed := func(op v1alpha1.Operation) bool {
		return !operation.Of(op.Type).Resumes && !slices.Contains([]string{"", "acquire-lock", "load-keys"}, op.Step)
	}
	if last := n.Status.LastOperation; last != nil && passed(*last) {
		return true
	}
	return slices.ContainsFunc(n.Status.History, passed) || roster.HasAcceptedPlan(n)
}

// entryOf returns a validator's roster entry, updated by the census.
func entryOf(n *v1alpha1.ValidatorNetwork, v Validator) v1alpha1.RosterEntry {
	e := v1alpha1.RosterEntry{Ordinal: int32(v.Ordinal)}
	if i := slices.IndexFunc(n.Status.Roster, func(r v1alpha1.RosterEntry) bool { return r.Ordinal == e.Ordinal }); i >= 0 {
		e = n.Status.Roster[i]
	}
	e.Address, e.KeyMismatch = v.Identity.Address, v.KeyMismatch
	e.State, e.Power = v1alpha1.BondState(v.Record.Status), v.Power()
	return e
}

// addRecordedKeys sets Validator.KeyMismatch from the roster, so that a census needs no permission for Secrets.
func (c *Census) addRecordedKeys(n *v1alpha1.ValidatorNetwork) {
	for _, e := range n.Status.Roster {
		if e.KeyMismatch == "" {
			continue
		}
		if v := c.Get(int(e.Ordinal)); v != nil {
			v.KeyMismatch = e.KeyMismatch
			v.KeyMismatch = differingKey(entryOf(n, *v))
		}
	}
}

// Ordinals returns the ordinals of the validators.
func (c *Census) Ordinals() (all roster.Ordinals) {
	for _, v := range c.Validators {
		all = append(all, v.Ordinal)
	}
	return all
}

// ReadSecretKeys updates Validator.KeyMismatch for the given validators. If a Secret cannot be read, the recorded
// value stays.
func (t *Taker) ReadSecretKeys(ctx context.Context, c *Census, ordinals roster.Ordinals) {
	var selected []v1alpha1.RosterEntry
	for _, v := range c.Validators {
		if ordinals.Has(v.Ordinal) {
			selected = append(selected, entryOf(t.Network, v))
		}
	}
	for ordinal, key := range t.SecretKeys(ctx, c.Units, selected) {
		c.Get(ordinal).KeyMismatch = key
	}
}

// secretRef identifies a Secret, which several validators may share.
type secretRef struct{ cluster, name string }

// SecretKeys returns the current value of KeyMismatch for roster entries, by ordinal. It omits those whose
// Secret cannot be read. It makes one request for each Secret, and needs no chain node.
func (t *Taker) SecretKeys(ctx context.Context, units *workload.Units, selected []v1alpha1.RosterEntry) map[int]string {
	order, found := roster.OrderOf(t.Network), map[int]string{}
	var secrets []secretRef
	users := map[secretRef][]v1alpha1.RosterEntry{}
	for _, e := range selected {
		ordinal := int(e.Ordinal)
		switch {
		case !dependsOnSecret(e), order.PublicKey(ordinal) != nil:
			found[ordinal] = ""
		case units.Each[ordinal].Unknown == nil:
			ref := secretRef{order.Cluster(ordinal), order.Secret(ordinal)}
			if users[ref] == nil {
				secrets = append(secrets, ref)
			}
			users[ref] = append(users[ref], e)
		}
	}
	if len(secrets) == 0 {
		return found
	}
	ctx, cancel := context.WithTimeout(ctx, secretsTimeout)
	defer cancel()
	observed := concurrent.Map(secrets, parallel, func(ref secretRef) []string { return t.keysIn(ctx, ref, users[ref]) })
	for i, ref := range secrets {
		for j, key := range observed[i] {
			found[int(users[ref][j].Ordinal)] = key
		}
	}
	return found
}

// keysIn returns the value of KeyMismatch for each validator of one Secret; nil if the Secret cannot be read.
func (t *Taker) keysIn(ctx context.Context, ref secretRef, users []v1alpha1.RosterEntry) (observed []string) {
	var data map[string][]byte
	secret, err := t.Clients.In(ref.cluster).Kube.CoreV1().Secrets(t.Clients.Namespace).Get(ctx, ref.name, metav1.GetOptions{})
	if err == nil {
		data = secret.Data
	} else if !apierrors.IsNotFound(err) {
		return nil
	}
	for _, e := range users {
		names := entries(t.Network, int(e.Ordinal))
		names.Operator = "" // a pod does not need the operator key
		if k, err := keys.Load(data, ref.name, int(e.Ordinal), names); err == nil {
			observed = append(observed, SecretKeyOf(t.Network, e, k))
		} else {
			e.KeyMismatch = SecretUnusable
			observed = append(observed, differingKey(e))
		}
	}
	return observed
}

// keyMismatch describes what a validator's Secret holds in place of its key; empty if the next pod gets the right key.
// A pending rotation or handover has changed the Secret on purpose, and reports its own failure.
func keyMismatch(e v1alpha1.RosterEntry) string {
	t := e.Transition
	if t != nil && (t.Kind == v1alpha1.TransitionRotate || t.Kind == v1alpha1.TransitionHandover) {
		return ""
	}
	const silent = ", so its next pod would not sign"
	switch key := differingKey(e); {
	case key == "":
		return ""
	case key == SecretUnusable:
		return "its Secret is missing or has no valid consensus key" + silent
	case key == SecretPublicOnly:
		return "its Secret holds only the public key" + silent
	case awaitsArrival(e):
		return fmt.Sprintf("its Secret holds consensus key %s, which no handover has accepted, so its next pod could double-sign", key)
	default:
		return fmt.Sprintf("its Secret holds consensus key %s instead of the staked key %s%s", key, e.Address, silent)
	}
}
