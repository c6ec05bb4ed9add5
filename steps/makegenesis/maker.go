package makegenesis

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/step"
)

// genesisMaker creates the key Secrets and the genesis ConfigMap of one network.
type genesisMaker struct {
	session         *step.Session
	config          Config
	headlessService string // the Service through which the chain nodes find each other
	settings        []byte // the content of genesis.yaml; it is read only once, because the kubelet may update the file at any time
	isNewGenesis    bool   // there was no genesis when this run began, so no chain node has run yet
}

// storedGenesis is the content of the genesis ConfigMap.
type storedGenesis struct {
	genesis.Summary
	// changedInputs describes the inputs that have changed since the genesis was generated.
	changedInputs []string
}

// inputs returns the settings and environment variables from which the genesis is generated.
func (m genesisMaker) inputs() genesis.Inputs { return genesis.InputsOf(m.settings, os.Environ()) }

// readStoredGenesis returns the stored genesis, after checking that its Secrets exist. It returns nil if there is no
// genesis yet.
func (m genesisMaker) readStoredGenesis(ctx context.Context) (*storedGenesis, error) {
	ns, vnet := m.session.Clients.Namespace, m.session.Network
	genesisConfigMap, err := m.session.Clients.Kube.CoreV1().ConfigMaps(ns).Get(ctx, configMapName, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, kube.WrapAPIError(err, "get", "configmaps", ns, configMapName)
	}
	var stored genesis.Summary
	if err := json.Unmarshal([]byte(genesisConfigMap.Data["network.json"]), &stored); err != nil {
		return nil, fault.New(fault.Config, "ConfigMap %s/%s, entry network.json", ns, configMapName).Wrap(err).
			WithAdvice("Rollcall did not create this ConfigMap; use another namespace")
	}
	if stored.ChainID != vnet.Spec.Chain.ChainID {
		return nil, fault.New(fault.Config, "namespace %s has the genesis of chain %s, but the network specifies %s",
			ns, stored.ChainID, vnet.Spec.Chain.ChainID).
			WithAdvice("use another --name: a namespace holds only one network")
	}
	for _, validator := range stored.Nodes {
		name := census.SecretName(vnet, validator.Ordinal)
		_, err := m.session.Clients.Kube.CoreV1().Secrets(ns).Get(ctx, name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return nil, fault.New(fault.Refused, "Secret %s/%s is missing, but the genesis depends on its keys", ns, name).
				WithAdvice("restore the Secret; a new key would identify a different validator")
		}
		if err != nil {
			return nil, kube.WrapAPIError(err, "get", "secrets", ns, name)
		}
	}
	return &storedGenesis{stored, m.inputs().EditsSince(genesisConfigMap.Data)}, nil
}

// createGenesis generates the missing Secrets and the genesis. If another run does so concurrently, the object that was
// created first is used.
func (m genesisMaker) createGenesis(ctx context.Context) (*storedGenesis, error) {
	vnet := m.session.Network
	if err := checkNetwork(vnet); err != nil {
		return nil, err
	}
	adapter, err := cosmos.New(vnet.Spec.Chain.Options, vnet.Spec.Chain.ChainID, []chain.Endpoint{census.Endpoint(vnet, 0)})
	if err != nil {
		return nil, err
	}
	params := genesis.Network{
		Chain: adapter, Denom: adapter.Denom(), StakedCount: int(vnet.Spec.Validators), Stake: m.config.Stake, Fee: m.config.Fee,
		VotingPeriod: m.config.VotingPeriod,
	}
	if params.Stake == "" {
		params.Stake = vnet.Spec.Stake.Amount
	}
	if m.config.KeysOnly {
		params.StakedCount = 0
	}
	params.ValidatorBalance, err = parseFunds(m.config.Funds)
	if err != nil && !m.config.KeysOnly {
		return nil, err
	}
	params.UserAccounts, err = genesis.ParseFundings(strings.Fields(m.config.Accounts), adapter.AccountPrefix())
	if err != nil {
		return nil, fault.New(fault.Config, "ROLLCALL_GENESIS_ACCOUNTS: %w", err)
	}
	params.Settings, err = parseSettings(m.settings)
	if err != nil {
		return nil, err
	}
	defaultGenesis, err := readOptionalFile(m.config.Folder, "genesis.json")
	if (err != nil || defaultGenesis == nil) && !m.config.KeysOnly {
		return nil, fault.New(fault.Config, "the chain binary's default genesis.json is missing from %s", m.config.Folder).
			WithAdvice("generate the file with rollcall-node init")
	}
	for ordinal := range int(vnet.Spec.Safety.MaxValidators) {
		secret, err := m.ensureKeySecret(ctx, adapter, ordinal)
		if err != nil {
			return nil, err
		}
		validator, err := m.parseValidator(ctx, adapter, secret.Name, secret.Data, ordinal)
		if err != nil {
			return nil, err
		}
		params.Validators = append(params.Validators, validator)
		m.session.Log.Debug("keys are ready", "validator", validator.Name, "address", validator.ConsensusAddress)
	}
	genesisJSON, ignoredModules, err := m.generateGenesisFile(defaultGenesis, params)
	if err != nil {
		return nil, err
	}
	if len(ignoredModules) > 0 {
		m.session.Log.Warn("ignoring settings for modules that this version of the chain does not have", "modules", strings.Join(ignoredModules, ", "))
	}
	if err := m.config.checkValidated(genesisJSON); err != nil {
		return nil, err
	}
	summary := params.Summary()
	layout := roster.LayoutOf(vnet)
	hostOf := func(validator genesis.Node) string {
		return layout.PodName(validator.Ordinal) + "." + m.headlessService
	}
	genesisConfigMap, err := ConfigMap(vnet.Name, hostOf, summary, genesisJSON)
	if err != nil {
		return nil, err
	}
	if m.config.KeysOnly {
		delete(genesisConfigMap.Data, "genesis.json")
		for _, validator := range summary.Nodes { // the accounts that a user must fund
			if validator.Account != "" {
				genesisConfigMap.Data["accounts"] += validator.Name + " " + validator.Account + "\n"
			}
		}
	} else {
		genesisConfigMap.Data[genesis.InputsEntry] = m.inputs().Encode()
	}
	ns := m.session.Clients.Namespace
	_, err = m.session.Clients.Kube.CoreV1().ConfigMaps(ns).Create(ctx, genesisConfigMap, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		return m.readStoredGenesis(ctx)
	}
	return &storedGenesis{Summary: *summary}, kube.WrapAPIError(err, "create", "configmaps", ns, configMapName)
}

// generateGenesisFile generates the genesis file of a new chain. It returns nothing if only keys are generated, to join
// an existing chain.
func (m genesisMaker) generateGenesisFile(defaultGenesis []byte, params genesis.Network) (genesisJSON []byte, ignoredModules []string, err error) {
	if m.config.KeysOnly {
		return nil, nil, nil
	}
	return genesis.Build(defaultGenesis, params)
}

// ensureKeySecret returns a validator's Secret, and creates it if it does not exist.
func (m genesisMaker) ensureKeySecret(ctx context.Context, adapter *cosmos.Adapter, ordinal int) (*corev1.Secret, error) {
	ns, name := m.session.Clients.Namespace, census.SecretName(m.session.Network, ordinal)
	secrets := m.session.Clients.Kube.CoreV1().Secrets(ns)
	found, err := secrets.Get(ctx, name, metav1.GetOptions{})
	if !apierrors.IsNotFound(err) {
		return found, kube.WrapAPIError(err, "get", "secrets", ns, name)
	}
	content, err := m.newKeys()
	if err != nil {
		return nil, err
	}
	validator, err := m.parseValidator(ctx, adapter, name, content, ordinal)
	if err != nil {
		return nil, err
	}
	secret := Secret(name, m.session.Network.Name, validator.Node, content)
	// An immutable Secret has a risk. If a user deletes and recreates it with a new key, the kubelet keeps serving the
	// old key as long as any pod on its Kubernetes node references the Secret. With a StatefulSet for each validator,
	// only one pod mounts the Secret, so restarting that pod clears the kubelet's cache. Only in that layout is it safe
	// to make the Secret immutable.
	if roster.LayoutOf(m.session.Network).HasNamedValidators() {
		secret.Immutable = ptr.To(true)
	}
	created, err := secrets.Create(ctx, secret, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		created, err = secrets.Get(ctx, name, metav1.GetOptions{})
	}
	return created, kube.WrapAPIError(err, "create", "secrets", ns, name)
}

// parseValidator validates the keys in a Secret's data, and returns the validator that they identify.
func (m genesisMaker) parseValidator(
	ctx context.Context, adapter *cosmos.Adapter, secretName string, content map[string][]byte, ordinal int,
) (genesis.Validator, error) {
	validatorKeys, err := census.LoadKeys(m.session.Network, content, fmt.Sprintf("Secret %s/%s", m.session.Clients.Namespace, secretName), ordinal)
	if err == nil {
		validatorKeys, err = m.withOperatorKey(ctx, validatorKeys)
	}
	if err != nil {
		return genesis.Validator{}, err
	}
	return genesis.NewValidator(adapter, roster.LayoutOf(m.session.Network).Name(ordinal), validatorKeys, content[genesis.NodeEntry])
}

// parseSettings returns the overrides of the application's state in genesis.yaml.
func parseSettings(text []byte) (map[string]any, error) {
	overrides, err := genesis.ParseSettings(text)
	if err != nil {
		return nil, fault.New(fault.Config, "ConfigMap chain-settings, entry genesis.yaml").Wrap(err).
			WithAdvice("the entry must map module names to their settings, like app_state in the genesis")
	}
	return overrides, nil
}

// parseFunds parses the initial balance of each validator's account.
func parseFunds(text string) ([]genesis.Coin, error) {
	coins, err := genesis.ParseCoins(text)
	if err != nil {
		return nil, fault.New(fault.Config, "ROLLCALL_GENESIS_FUNDS: %w", err)
	}
	return coins, nil
}
