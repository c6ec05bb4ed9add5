package adopt

import (
	"bytes"
	"context"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// operatorSecret is the name template of the Secrets with operator keys. No pod mounts them.
const operatorSecret = "{name}-operator"

// checkOperatorKeys validates the chain options and the operator keys against the chain. It covers the keys from
// --operator-key and those in existing Secrets, and proposes a Secret for each new key.
func (a *adoption) checkOperatorKeys(ctx context.Context) error {
	if err := a.assignOperatorKeys(); err != nil {
		return err
	}
	if _, err := adapters.Of(a.network.Spec, a.adapter.Endpoints()); err != nil { // the adapter must support the proposed spec
		return err
	}
	var ids []chain.Identity
	owners := map[string]string{}
	for _, v := range a.nodesWith(Validator, Spare, Listed) {
		k, err := a.keysOf(ctx, v)
		if err != nil {
			return err
		}
		if k.Operator == nil {
			continue
		}
		id, err := a.adapter.Identity(k)
		if err != nil {
			return err
		}
		if other, taken := owners[id.Operator]; taken {
			return fault.New(fault.Refused, "%s and %s have the same operator key, for %s: a chain allows one validator per operator",
				other, v.name, id.Operator).
				Hint("give each validator its own operator key")
		}
		ids = append(ids, id)
		owners[id.Operator] = v.name
		v.account = id.Account
		if v.record.Operator == "" {
			if err := a.checkCandidate(ctx, v, k, id); err != nil {
				return err
			}
		}
	}
	err := a.adapter.Check(ctx, ids)
	if fault.Is(err, fault.Config) && a.existing == nil {
		return fault.ReplaceHints(err, "correct --operator-key, or set the option with --chain-option NAME=VALUE")
	}
	return err
}

func (a *adoption) assignOperatorKeys() error {
	spec := &a.network.Spec.Keys
	for _, name := range slices.Sorted(maps.Keys(a.OperatorKeys)) {
		switch v := a.find(name); {
		case v == nil:
			return a.unknownNodeError("--operator-key", name)
		case v.role == Ignored, v.role == Follower:
			return fault.New(fault.Config, "%s has no stake and is not a spare, so it needs no operator key", v.name).
				Hint("add --spare %s", v.name)
		case spec.Offline:
			return fault.New(fault.Config, "ValidatorNetwork %s signs offline, so it uses no operator key", a.Network).
				Hint("omit --operator-key")
		default:
			v.newOperatorKey = a.OperatorKeys[name]
		}
		if spec.OperatorSecret == "" {
			spec.OperatorSecret = operatorSecret
		}
	}
	return nil
}

// keysOf returns a node's keys as an operation will load them after the adoption. It proposes a Secret for a new
// operator key.
func (a *adoption) keysOf(ctx context.Context, v *node) (keys.Validator, error) {
	order := a.order()
	ordinal, _ := order.Ordinal(v.name)
	k := keys.Validator{Ordinal: ordinal, Consensus: v.key, Operator: v.newOperatorKey, Source: "--operator-key " + v.name}
	entry := order.Expand(a.network.Spec.Keys.OperatorEntry, ordinal)
	operatorSecretName := census.OperatorSecretName(a.network, ordinal)
	for _, name := range []string{v.source.secret, operatorSecretName} {
		if name == "" || a.network.Spec.Keys.Offline || adapters.Stakeless(a.network.Spec.Chain) {
			continue
		}
		data, err := a.secret(ctx, v.cluster, name)
		if err != nil {
			return k, err
		}
		content, found := data[entry]
		// A new key needs a new Secret, so an existing Secret of that name is a conflict even without the entry.
		nameTaken := name == operatorSecretName && data != nil && k.Operator != nil
		if !found && !nameTaken {
			continue
		}
		stored, err := keys.ParseOperator(content)
		switch {
		case k.Operator != nil && !bytes.Equal(stored, k.Operator):
			return k, fault.New(fault.Refused,
				"Secret %s exists and does not hold the given operator key of %s, and adoption never overwrites a Secret", name, v.name).
				Hint("omit --operator-key for %s, or back up the Secret and correct its entry %s", v.name, entry)
		case err != nil:
			return k, fault.New(fault.Config, "entry %s of Secret %s", entry, name).Wrap(err).Hint("correct or remove the entry")
		}
		k.Operator, k.Source = stored, "Secret "+name
		return k, nil
	}
	if k.Operator != nil {
		s := &corev1.Secret{
			ObjectMeta: metav1.ObjectMeta{Name: operatorSecretName, Namespace: a.namespace, Labels: map[string]string{adoptedLabel: a.Network}},
			Data:       map[string][]byte{entry: k.Operator},
		}
		setCluster(&s.ObjectMeta, v.cluster)
		a.newSecrets = append(a.newSecrets, s)
	}
	return k, nil
}

// checkCandidate checks a node that has no stake yet. It returns an error if the node's operator key belongs to
// another validator, and warns about anything that would prevent staking it.
func (a *adoption) checkCandidate(ctx context.Context, v *node, k keys.Validator, id chain.Identity) error {
	r, err := a.adapter.Record(ctx, id)
	if err != nil {
		return err
	}
	if r.Foreign {
		return fault.New(fault.Refused, "the operator key of %s belongs to validator %s, which has another consensus key", v.name, id.Operator).
			Hint("give %s its own operator key", v.name)
	}
	if v.role != Spare && v.newOperatorKey == nil {
		return nil
	}
	if err := a.adapter.Preflight(ctx, chain.StakeRequest{Keys: k, Moniker: v.name, Amount: a.network.Spec.Stake.Amount}); err != nil {
		a.warn(v.name+" cannot be staked yet: "+step.Line(err),
			remedy.Text("if "+id.Account+" is not the expected account, check the chain options coinType and operatorIndex"))
	}
	return nil
}
