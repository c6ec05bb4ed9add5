package makegenesis

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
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

// ensureGenesis returns the stored genesis, and creates it if the network is new.
func (m *genesisMaker) ensureGenesis(ctx context.Context) (*storedGenesis, error) {
	existing, err := m.getConfigMap(ctx)
	switch {
	case err != nil:
		return nil, err
	case existing != nil && existing.Data[nodeapi.SummaryFile] == "":
		return m.completeGenesis(ctx, existing)
	case existing != nil:
		return m.checkStoredGenesis(ctx, existing)
	}
	m.isNewGenesis = true
	stored, err := m.createGenesis(ctx)
	if fault.HasCode(err, fault.Refused) || apierrors.IsAlreadyExists(err) { // a concurrent run may have been faster
		if existing, _ := m.getConfigMap(ctx); existing != nil {
			return m.checkStoredGenesis(ctx, existing)
		}
	}
	return stored, err
}

// getConfigMap returns the genesis ConfigMap; nil if it does not exist.
func (m genesisMaker) getConfigMap(ctx context.Context) (*corev1.ConfigMap, error) {
	ns := m.session.Clients.Namespace
	configMap, err := m.session.Clients.Kube.CoreV1().ConfigMaps(ns).Get(ctx, configMapName, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	return configMap, kube.WrapAPIError(err, "get", "configmaps", ns, configMapName)
}

// checkStoredGenesis checks that a stored genesis belongs to the network, and that its Secrets exist.
func (m genesisMaker) checkStoredGenesis(ctx context.Context, configMap *corev1.ConfigMap) (*storedGenesis, error) {
	ns, vnet := m.session.Clients.Namespace, m.session.Network
	var stored genesis.Summary
	if err := json.Unmarshal([]byte(configMap.Data[nodeapi.SummaryFile]), &stored); err != nil {
		return nil, fault.New(fault.Config, "ConfigMap %s/%s, entry %s", ns, configMapName, nodeapi.SummaryFile).Wrap(err).
			WithAdvice("Rollcall did not create this ConfigMap; use another namespace")
	}
	if stored.ChainID != vnet.Spec.Chain.ChainID {
		return nil, fault.New(fault.Config, "namespace %s has the genesis of chain %s, but the network specifies %s",
			ns, stored.ChainID, vnet.Spec.Chain.ChainID).
			WithAdvice("use another --name: a namespace holds only one network")
	}
	for _, validator := range stored.Nodes {
		if err := m.requireSecrets(ctx, validator.Ordinal, census.SecretName(vnet, validator.Ordinal)); err != nil {
			return nil, err
		}
	}
	return &storedGenesis{stored, m.inputs().EditsSince(configMap.Data)}, nil
}

// createGenesis generates the missing Secrets and the genesis.
func (m genesisMaker) createGenesis(ctx context.Context) (*storedGenesis, error) {
	params, err := m.readParameters()
	if err != nil {
		return nil, err
	}
	defaultGenesis, err := readOptionalFile(m.config.Folder, nodeapi.GenesisFile)
	if (err != nil || defaultGenesis == nil) && !m.config.KeysOnly {
		return nil, fault.New(fault.Config, "the chain binary's default genesis.json is missing from %s", m.config.Folder).
			WithAdvice("generate the file with rollcall-node init")
	}
	if err := m.requireNewNetwork(ctx); err != nil {
		return nil, err
	}
	if params.Validators, err = m.ensureKeys(ctx, params.Chain); err != nil {
		return nil, err
	}
	var genesisJSON []byte
	if !m.config.KeysOnly {
		if genesisJSON, err = genesis.Build(defaultGenesis, params); err != nil {
			return nil, err
		}
	}
	if err := m.config.checkValidated(genesisJSON); err != nil {
		return nil, err
	}
	configMap, err := m.configMapOf(params.Summary(), genesisJSON)
	if err != nil {
		return nil, err
	}
	ns := m.session.Clients.Namespace
	_, err = m.session.Clients.Kube.CoreV1().ConfigMaps(ns).Create(ctx, configMap, metav1.CreateOptions{})
	return &storedGenesis{Summary: *params.Summary()}, kube.WrapAPIError(err, "create", "configmaps", ns, configMapName)
}

// completeGenesis adds the peers and the summary to a ConfigMap in which a user has stored the genesis of a node's volume.
func (m genesisMaker) completeGenesis(ctx context.Context, supplied *corev1.ConfigMap) (*storedGenesis, error) {
	ns, genesisJSON := m.session.Clients.Namespace, []byte(supplied.Data[nodeapi.GenesisFile])
	parsed, err := genesis.Parse(genesisJSON)
	if err != nil || len(supplied.Data) > 1 || parsed.ChainID() != m.session.Network.Spec.Chain.ChainID {
		return nil, fault.New(fault.Config, "ConfigMap %s/%s has other content than the %s of chain %s",
			ns, configMapName, nodeapi.GenesisFile, m.session.Network.Spec.Chain.ChainID).
			WithAdvice("Rollcall did not create this ConfigMap; use another namespace")
	}
	params, err := m.readParameters()
	if err != nil {
		return nil, err
	}
	params.StakedCount = parsed.GenTxCount()
	if err := m.requireUsedKeys(ctx, params.StakedCount); err != nil {
		return nil, err
	}
	if params.Validators, err = m.ensureKeys(ctx, params.Chain); err != nil {
		return nil, err
	}
	configMap, err := m.configMapOf(params.Summary(), genesisJSON)
	if err != nil {
		return nil, err
	}
	configMap.ResourceVersion = supplied.ResourceVersion
	_, err = m.session.Clients.Kube.CoreV1().ConfigMaps(ns).Update(ctx, configMap, metav1.UpdateOptions{})
	return &storedGenesis{Summary: *params.Summary()}, kube.WrapAPIError(err, "update", "configmaps", ns, configMapName)
}

// readParameters validates the spec, the variables and the settings, and returns them without the validators.
func (m genesisMaker) readParameters() (params genesis.Network, _ error) {
	vnet := m.session.Network
	if err := checkNetwork(vnet); err != nil {
		return params, err
	}
	adapter, err := cosmos.New(vnet.Spec.Chain.Options, vnet.Spec.Chain.ChainID, []chain.Endpoint{census.Endpoint(vnet, 0)})
	if err != nil {
		return params, err
	}
	params = genesis.Network{
		Chain: adapter, Denom: adapter.Denom(), StakedCount: int(vnet.Spec.Validators), Stake: cmp.Or(m.config.Stake, vnet.Spec.Stake.Amount),
		Fee: m.config.Fee, VotingPeriod: m.config.VotingPeriod,
	}
	if m.config.KeysOnly {
		params.StakedCount = 0
	}
	params.ValidatorBalance, err = parseFunds(m.config.Funds)
	if err != nil && !m.config.KeysOnly {
		return params, err
	}
	params.UserAccounts, err = genesis.ParseFundings(strings.Fields(m.config.Accounts), adapter.AccountPrefix())
	if err != nil {
		return params, fault.New(fault.Config, "ROLLCALL_GENESIS_ACCOUNTS: %w", err)
	}
	params.Settings, err = parseSettings(m.settings)
	return params, err
}

// ensureKeys returns all possible validators, and generates the Secrets that do not exist.
func (m genesisMaker) ensureKeys(ctx context.Context, adapter *cosmos.Adapter) (validators []genesis.Validator, _ error) {
	for ordinal := range int(m.session.Network.Spec.Safety.MaxValidators) {
		secret, err := m.ensureKeySecret(ctx, adapter, ordinal)
		if err != nil {
			return nil, err
		}
		validator, err := m.parseValidator(ctx, adapter, secret.Name, secret.Data, ordinal)
		if err != nil {
			return nil, err
		}
		validators = append(validators, validator)
		m.session.Log.Debug("keys are ready", "validator", validator.Name, "address", validator.ConsensusAddress)
	}
	return validators, nil
}

// configMapOf returns the ConfigMap to store. To join an existing chain, it lists the accounts that a user must fund, and
// has no genesis.
func (m genesisMaker) configMapOf(summary *genesis.Summary, genesisJSON []byte) (*corev1.ConfigMap, error) {
	layout := roster.LayoutOf(m.session.Network)
	hostOf := func(validator genesis.Node) string {
		return layout.PodName(validator.Ordinal) + "." + m.headlessService
	}
	configMap, err := ConfigMap(m.session.Network.Name, hostOf, summary, genesisJSON)
	if err != nil {
		return nil, err
	}
	if !m.config.KeysOnly {
		configMap.Data[genesis.InputsEntry] = m.inputs().Encode()
		return configMap, nil
	}
	delete(configMap.Data, nodeapi.GenesisFile)
	for _, validator := range summary.Nodes {
		if validator.Account != "" {
			configMap.Data["accounts"] += validator.Name + " " + validator.Account + "\n"
		}
	}
	return configMap, nil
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
		secret.Immutable = new(true)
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
