package candidate

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/steps/makegenesis"
)

// planKeys loads or generates the keys of each candidate, which is a new validator that a later scale-up will stake. Validators are identified
// by their ordinal, their position in the order in which scale-ups add them.
func (p *Plan) planKeys(ctx context.Context) error {
	for _, ordinal := range p.candidateOrdinals() {
		v, err := p.planKeysOf(ctx, ordinal)
		if err == nil && !p.AlreadyStaked.Has(ordinal) {
			err = p.checkOperatorIsUnused(ctx, v)
		}
		if err != nil {
			return err
		}
		p.Validators = append(p.Validators, v)
	}
	return p.checkEarlierValidatorsHaveKeys(ctx)
}

// planKeysOf returns a candidate with its keys. It reuses the keys that an earlier add-candidate has stored. Otherwise it generates keys, and
// plans the Secrets that store them.
func (p *Plan) planKeysOf(ctx context.Context, ordinal int) (v genesis.Validator, _ error) {
	stored, err := p.storedKeys(ctx, ordinal)
	if err != nil {
		return v, err
	}
	if stored != nil && p.hasStake(ordinal) {
		p.AlreadyStaked = p.AlreadyStaked.Union(roster.Ordinals{ordinal})
	}
	generated, err := genesis.NewKeys(rand.Reader)
	if err != nil {
		return v, err
	}
	name, secretName := p.layout.Name(ordinal), p.layout.SecretName(ordinal)
	secretData := stored // the data of the validator's own Secret
	if stored == nil {
		secretData = map[string][]byte{
			p.layout.ConsensusKeyEntry(ordinal): generated[genesis.ConsensusEntry],
			genesis.NodeEntry:                   generated[genesis.NodeEntry],
		}
	}
	operatorEntry := census.OperatorEntry(p.network, ordinal)
	allKeys := maps.Clone(secretData) // secretData, plus the operator key if a separate Secret holds that key
	// A staked validator already has an operator account, even if its key has been removed from the cluster.
	if operatorEntry != "" && secretData[operatorEntry] == nil && !p.AlreadyStaked.Has(ordinal) {
		if allKeys[operatorEntry], err = p.planOperatorSecret(ctx, ordinal, operatorEntry, generated[genesis.OperatorEntry]); err != nil {
			return v, err
		}
		if allKeys[operatorEntry] == nil && stored == nil {
			secretData[operatorEntry], allKeys[operatorEntry] = generated[genesis.OperatorEntry], generated[genesis.OperatorEntry]
		}
	}
	validatorKeys, err := census.LoadKeys(p.network, allKeys, "Secret "+p.network.Namespace+"/"+secretName, ordinal)
	if err != nil {
		return v, err
	}
	v, err = genesis.NewValidator(p.adapter, name, validatorKeys, secretData[genesis.NodeEntry])
	if err == nil && stored == nil {
		p.planSecret(ordinal, makegenesis.Secret(secretName, p.network.Name, v.Node, secretData))
	}
	return v, err
}

// storedKeys returns the data of the Secret that an earlier add-candidate has created for a candidate, or nil if there is no such Secret. It
// returns an error if the validator already has keys from another source.
func (p *Plan) storedKeys(ctx context.Context, ordinal int) (data map[string][]byte, _ error) {
	name, displayName := p.layout.Name(ordinal), p.layout.DisplayName(ordinal)
	secret, found, err := p.readSecret(ctx, ordinal, p.layout.SecretName(ordinal))
	recorded := network.RosterEntryOf(p.network, ordinal)
	ownSecret := name + "-keys"
	switch {
	case err != nil:
		return nil, err
	case recorded != nil && chain.Status(recorded.State) == chain.Moved:
		return nil, fault.New(fault.Config, "%s already exists, and its key has moved to another network", displayName).
			WithAdvice("choose another name")
	case found && secret.Annotations[roster.CandidateAnnotation] == name:
		return secret.Data, nil
	case recorded != nil && chain.Status(recorded.State).IsStaked():
		return nil, fault.New(fault.Config, "%s already exists, and is staked", displayName).
			WithAdvice("choose another name; if that validator does not work, find the cause with: %s", remedy.Doctor())
	case found && p.holdsKey(secret, ordinal):
		return nil, fault.New(fault.Config, "%s already has keys, in Secret %s", displayName, secret.Name).
			WithAdvice("choose another name; a scale-up can stake that validator without this command")
	case p.layout.PublicKey(ordinal) != nil, workload.IsReady(p.workloads.ByOrdinal[ordinal].Pod):
		return nil, fault.New(fault.Config, "%s already has a key, which is in no Secret", displayName).WithAdvice("choose another name")
	case !found:
		return nil, nil
	case secret.Name == ownSecret || p.network.Spec.Workload.Template != "":
		// The candidate cannot be given another Secret. Either this Secret is already its own, or spec.workload.template is set. The CRD
		// then forbids spec.workload.nodes, where another Secret would be specified.
		return nil, fault.New(fault.Config,
			"Secret %s exists without the keys of %s, and Rollcall never changes a Secret", secret.Name, displayName).
			WithAdvice("add the entry %s yourself, or choose another name", p.layout.ConsensusKeyEntry(ordinal))
	default: // the other validators share that Secret, so give the candidate its own Secret
		p.useSecret(name, ownSecret)
		return p.storedKeys(ctx, ordinal)
	}
}

// hasStake reports whether the ValidatorNetwork's status lists a validator as staked or unbonding.
func (p *Plan) hasStake(ordinal int) bool {
	recorded := network.RosterEntryOf(p.network, ordinal)
	return recorded != nil && (chain.Status(recorded.State).IsStaked() || chain.Status(recorded.State) == chain.Unstaking)
}

func (p *Plan) holdsKey(secret *corev1.Secret, ordinal int) bool {
	publicEntry := p.layout.ExpandPlaceholders(p.network.Spec.Keys.PublicEntry, ordinal)
	return secret.Data[p.layout.ConsensusKeyEntry(ordinal)] != nil || secret.Data[publicEntry] != nil
}

// planOperatorSecret returns the operator key from the separate Secret for operator keys, and plans to create that
// Secret if it is missing. It returns nil if the network uses no separate Secret.
func (p *Plan) planOperatorSecret(ctx context.Context, ordinal int, operatorEntry string, generated keys.Secret) (keys.Secret, error) {
	name := census.OperatorSecretName(p.network, ordinal)
	if name == "" || name == p.layout.SecretName(ordinal) {
		return nil, nil
	}
	switch secret, found, err := p.readSecret(ctx, ordinal, name); {
	case err != nil:
		return nil, err
	case found && secret.Data[operatorEntry] == nil: // do not fall back to the validator's own Secret, where a pod could read the operator key
		return nil, fault.New(fault.Config,
			"Secret %s exists without the operator key of %s, and Rollcall never changes a Secret", name, p.layout.DisplayName(ordinal)).
			WithAdvice("%s, and %s",
				remedy.SupplyOperatorKey.WithText("create an account with the chain's binary, store its mnemonic as entry %s of that Secret", operatorEntry),
				remedy.RunCommandAgain)
	case found:
		return secret.Data[operatorEntry], nil
	}
	p.planSecret(ordinal, makegenesis.OperatorSecret(name, p.network.Name, operatorEntry, generated))
	return generated, nil
}

func (p *Plan) readSecret(ctx context.Context, ordinal int, name string) (_ *corev1.Secret, found bool, _ error) {
	c := p.session.Clients.ForCluster(p.layout.Cluster(ordinal))
	secret, err := c.Kube.CoreV1().Secrets(c.Namespace).Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, false, nil
	}
	return secret, err == nil, kube.WrapAPIError(err, "get", "secrets", c.Namespace, name)
}

// planSecret plans to create a Secret, with an annotation by which a repeated add-candidate recognizes it.
func (p *Plan) planSecret(ordinal int, secret *corev1.Secret) {
	metav1.SetMetaDataAnnotation(&secret.ObjectMeta, roster.CandidateAnnotation, p.layout.Name(ordinal))
	cluster := p.layout.Cluster(ordinal)
	p.addEffect(func(ctx context.Context) error {
		c := p.session.Clients.ForCluster(cluster)
		_, err := c.Kube.CoreV1().Secrets(c.Namespace).Create(ctx, secret, metav1.CreateOptions{})
		if apierrors.IsAlreadyExists(err) {
			return fault.New(fault.Transient, "Secret %s was created meanwhile, and stays unchanged", secret.Name).
				WithAdvice("%s", remedy.RunCommandAgain)
		}
		return kube.WrapAPIError(err, "create", "secrets", c.Namespace, secret.Name)
	}, fmt.Sprintf("create Secret %s%s with %s", secret.Name, kube.ClusterSuffix(cluster), fault.JoinNames(slices.Sorted(maps.Keys(secret.Data)))))
}

// checkOperatorIsUnused returns an error if a candidate's operator account already has a validator. It queries the chain, because the
// ValidatorNetwork's status may be empty or outdated.
func (p *Plan) checkOperatorIsUnused(ctx context.Context, v genesis.Validator) error {
	record, err := p.adapter.Record(ctx, chain.Identity{Operator: v.Operator, Address: v.ConsensusAddress})
	sharedWithOtherCandidate := slices.ContainsFunc(p.Validators, func(other genesis.Validator) bool {
		return v.Operator != "" && other.Operator == v.Operator
	})
	displayName := p.layout.DisplayName(v.Ordinal)
	switch {
	case err != nil:
		return err
	case record.Foreign || sharedWithOtherCandidate:
		return fault.New(fault.Config, "the operator of %s already belongs to a validator with another consensus key", displayName).
			WithAdvice("restore that key in Secret %s, or give each validator its own operator key", p.layout.SecretName(v.Ordinal))
	case record.Status != chain.Unstaked:
		return fault.New(fault.Config, "%s already exists on the chain, with the status %s", displayName, record.Status).WithAdvice("choose another name")
	}
	return nil
}

// checkEarlierValidatorsHaveKeys returns an error if a validator with a lower ordinal than a candidate has no keys. A scale-up adds validators
// in the order of their ordinals, so it could never reach that candidate.
func (p *Plan) checkEarlierValidatorsHaveKeys(ctx context.Context) error {
	for _, ordinal := range p.validatorsAfterScaleUp().Without(p.candidateOrdinals()) {
		if network.RosterEntryOf(p.network, ordinal) != nil || p.layout.PublicKey(ordinal) != nil {
			continue
		}
		switch secret, found, err := p.readSecret(ctx, ordinal, p.layout.SecretName(ordinal)); {
		case err != nil:
			return err
		case !found || !p.holdsKey(secret, ordinal):
			return fault.New(fault.Config, "%s joins earlier, and has no keys", p.layout.DisplayName(ordinal)).WithAdvice("add its name to the command")
		}
	}
	return nil
}
