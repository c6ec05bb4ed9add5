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

// operatorSecretTemplate is the name template of the Secrets with operator keys. No pod mounts these Secrets.
const operatorSecretTemplate = "{name}-operator"

// checkOperatorKeys validates the chain options and the operator keys against the chain. It covers the keys from
// --operator-key and those in existing Secrets, and proposes a Secret for each new key.
func (a *adoption) checkOperatorKeys(ctx context.Context) error {
	if err := a.assignOperatorKeys(); err != nil {
		return err
	}
	// Creating an adapter from the proposed spec fails if the adapter does not support that spec.
	if _, err := adapters.FromSpec(a.network.Spec, a.adapter.Endpoints()); err != nil {
		return err
	}
	var identities []chain.Identity
	nodeByOperator := map[string]string{}
	for _, chainNode := range a.nodesWithRole(Validator, Spare, ExistingValidator) {
		validatorKeys, err := a.keysOf(ctx, chainNode)
		if err != nil {
			return err
		}
		if validatorKeys.Operator == nil {
			continue
		}
		identity, err := a.adapter.Identity(validatorKeys)
		if err != nil {
			return err
		}
		if other, taken := nodeByOperator[identity.Operator]; taken {
			return fault.New(fault.Refused, "%s and %s have the same operator key, for %s: a chain allows one validator per operator",
				other, chainNode.name, identity.Operator).
				WithAdvice("give each validator its own operator key")
		}
		identities = append(identities, identity)
		nodeByOperator[identity.Operator] = chainNode.name
		chainNode.account = identity.Account
		if chainNode.stakingRecord.Operator == "" {
			if err := a.checkUnstakedNode(ctx, chainNode, validatorKeys, identity); err != nil {
				return err
			}
		}
	}
	err := a.adapter.Check(ctx, identities)
	if fault.HasCode(err, fault.Config) && a.existing == nil {
		return fault.ReplaceAdvice(err, "correct --operator-key, or set the option with --chain-option NAME=VALUE")
	}
	return err
}

// assignOperatorKeys gives each key from --operator-key to the chain node that the flag names.
func (a *adoption) assignOperatorKeys() error {
	spec := &a.network.Spec.Keys
	for _, name := range slices.Sorted(maps.Keys(a.OperatorKeys)) {
		switch chainNode := a.nodeNamed(name); {
		case chainNode == nil:
			return a.unknownNodeError("--operator-key", name)
		case chainNode.role == Ignored, chainNode.role == Follower:
			return fault.New(fault.Config, "%s has no stake and is not a spare, so it needs no operator key", chainNode.name).
				WithAdvice("add --spare %s", chainNode.name)
		case spec.Offline:
			return fault.New(fault.Config, "ValidatorNetwork %s signs offline, so it uses no operator key", a.Network).
				WithAdvice("omit --operator-key")
		default:
			chainNode.newOperatorKey = a.OperatorKeys[name]
		}
		if spec.OperatorSecret == "" {
			spec.OperatorSecret = operatorSecretTemplate
		}
	}
	return nil
}

// keysOf returns a chain node's keys as an operation will load them after the adoption. If the user has given a new operator key, it also adds
// a Secret for that key to the proposal.
func (a *adoption) keysOf(ctx context.Context, chainNode *node) (keys.Validator, error) {
	layout := a.layout()
	ordinal, _ := layout.Ordinal(chainNode.name)
	validatorKeys := keys.Validator{Ordinal: ordinal, Consensus: chainNode.key, Operator: chainNode.newOperatorKey, Source: "--operator-key " + chainNode.name}
	entry := layout.ExpandPlaceholders(a.network.Spec.Keys.OperatorEntry, ordinal)
	operatorSecretName := census.OperatorSecretName(a.network, ordinal)
	for _, name := range []string{chainNode.keySource.secret, operatorSecretName} {
		if name == "" || a.network.Spec.Keys.Offline || adapters.IsStakeless(a.network.Spec.Chain) {
			continue
		}
		data, err := a.readSecret(ctx, chainNode.cluster, name)
		if err != nil {
			return validatorKeys, err
		}
		content, found := data[entry]
		// A new key needs a new Secret, so an existing Secret of that name is a conflict even without the entry.
		nameTaken := name == operatorSecretName && data != nil && validatorKeys.Operator != nil
		if !found && !nameTaken {
			continue
		}
		stored, err := keys.ParseOperator(content)
		switch {
		case validatorKeys.Operator != nil && !bytes.Equal(stored, validatorKeys.Operator):
			return validatorKeys, fault.New(fault.Refused,
				"Secret %s exists and does not hold the given operator key of %s, and adoption never overwrites a Secret", name, chainNode.name).
				WithAdvice("omit --operator-key for %s, or back up the Secret and correct its entry %s", chainNode.name, entry)
		case err != nil:
			return validatorKeys, fault.New(fault.Config, "entry %s of Secret %s", entry, name).Wrap(err).WithAdvice("correct or remove the entry")
		}
		validatorKeys.Operator, validatorKeys.Source = stored, "Secret "+name
		return validatorKeys, nil
	}
	if validatorKeys.Operator != nil {
		secret := &corev1.Secret{
			ObjectMeta: metav1.ObjectMeta{Name: operatorSecretName, Namespace: a.namespace, Labels: map[string]string{adoptedLabel: a.Network}},
			Data:       map[string][]byte{entry: validatorKeys.Operator},
		}
		setCluster(&secret.ObjectMeta, chainNode.cluster)
		a.newSecrets = append(a.newSecrets, secret)
	}
	return validatorKeys, nil
}

// checkUnstakedNode checks a chain node that has no stake yet. It returns an error if the node's operator key belongs to another validator,
// and warns about anything that would prevent staking the node.
func (a *adoption) checkUnstakedNode(ctx context.Context, chainNode *node, validatorKeys keys.Validator, identity chain.Identity) error {
	record, err := a.adapter.Record(ctx, identity)
	if err != nil {
		return err
	}
	if record.Foreign { // the operator already has a validator with another consensus key
		return fault.New(fault.Refused, "the operator key of %s belongs to validator %s, which has another consensus key", chainNode.name, identity.Operator).
			WithAdvice("give %s its own operator key", chainNode.name)
	}
	if chainNode.role != Spare && chainNode.newOperatorKey == nil {
		return nil
	}
	if err := a.adapter.Preflight(ctx, chain.StakeRequest{Keys: validatorKeys, Moniker: chainNode.name, Amount: a.network.Spec.Stake.Amount}); err != nil {
		a.warn(chainNode.name+" cannot be staked yet: "+step.ErrorLine(err),
			remedy.Text("if "+identity.Account+" is not the expected account, check the chain options coinType and operatorIndex"))
	}
	return nil
}
