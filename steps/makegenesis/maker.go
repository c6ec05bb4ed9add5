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
type maker struct {
	s        *step.Session
	c        Config
	service  string // the Service through which the chain nodes find each other
	settings []byte // the content of genesis.yaml; it is read only once, because the kubelet may update the file at any time
	fresh    bool   // there was no genesis when this run began, so no chain node has run yet
}

// storedGenesis is the content of the genesis ConfigMap.
type storedGenesis struct {
	genesis.Summary
	// changedInputs describes the inputs that have changed since the genesis was generated.
	edits []string
}

// inputs returns the settings and environment variables from which the genesis is generated.
func (m maker) inputs() genesis.Inputs { return genesis.InputsOf(m.settings, os.Environ()) }

// readStoredGenesis returns the stored genesis, after checking that its Secrets exist. It returns nil if there is no
// genesis yet.
func (m maker) existing(ctx context.Context) (*storedGenesis, error) {
	ns, vnet := m.s.Clients.Namespace, m.s.Network
	genesisConfigMap, err := m.s.Clients.Kube.CoreV1().ConfigMaps(ns).Get(ctx, configMap, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, kube.Explain(err, "get", "configmaps", ns, configMap)
	}
	var stored genesis.Summary
	if err := json.Unmarshal([]byte(genesisConfigMap.Data["network.json"]), &stored); err != nil {
		return nil, fault.New(fault.Config, "ConfigMap %s/%s, entry network.json", ns, configMap).Wrap(err).
			Hint("Rollcall did not create this ConfigMap; use another namespace")
	}
	if stored.ChainID != vnet.Spec.Chain.ChainID {
		return nil, fault.New(fault.Config, "namespace %s has the genesis of chain %s, but the network specifies %s",
			ns, stored.ChainID, vnet.Spec.Chain.ChainID).
			Hint("use another --name: a namespace holds only one network")
	}
	for _, validator := range stored.Nodes {
		name := census.SecretName(vnet, validator.Ordinal)
		_, err := m.s.Clients.Kube.CoreV1().Secrets(ns).Get(ctx, name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return nil, fault.New(fault.Refused, "Secret %s/%s is missing, but the genesis depends on its keys", ns, name).
				Hint("restore the Secret; a new key would identify a different validator")
		}
		if err != nil {
			return nil, kube.Explain(err, "get", "secrets", ns, name)
		}
	}
	return &storedGenesis{stored, m.inputs().Edits(genesisConfigMap.Data)}, nil
}

// createGenesis generates the missing Secrets and the genesis. If another run does so concurrently, the object that was
// created first is used.
func (m maker) create(ctx context.Context) (*storedGenesis, error) {
	vnet := m.s.Network
	if err := checkNetwork(vnet); err != nil {
		return nil, err
	}
	adapter, err := cosmos.New(vnet.Spec.Chain.Options, vnet.Spec.Chain.ChainID, []chain.Endpoint{census.Endpoint(vnet, 0)})
	if err != nil {
		return nil, err
	}
	params := genesis.Network{
		Chain: adapter, Denom: adapter.Denom(), Staked: int(vnet.Spec.Validators), Stake: m.c.Stake, Fee: m.c.Fee, VotingPeriod: m.c.VotingPeriod,
	}
	if params.Stake == "" {
		params.Stake = vnet.Spec.Stake.Amount
	}
	if m.c.KeysOnly {
		params.Staked = 0
	}
	params.Funds, err = parseFunds(m.c.Funds)
	if err != nil && !m.c.KeysOnly {
		return nil, err
	}
	params.Fundings, err = genesis.ParseFundings(strings.Fields(m.c.Accounts), adapter.AccountPrefix())
	if err != nil {
		return nil, fault.New(fault.Config, "ROLLCALL_GENESIS_ACCOUNTS: %w", err)
	}
	params.Settings, err = parseSettings(m.settings)
	if err != nil {
		return nil, err
	}
	defaultGenesis, err := readFile(m.c.Folder, "genesis.json")
	if (err != nil || defaultGenesis == nil) && !m.c.KeysOnly {
		return nil, fault.New(fault.Config, "the chain binary's default genesis.json is missing from %s", m.c.Folder).
			Hint("generate the file with rollcall-node init")
	}
	for ordinal := range int(vnet.Spec.Safety.MaxValidators) {
		secret, err := m.secret(ctx, adapter, ordinal)
		if err != nil {
			return nil, err
		}
		validator, err := m.read(ctx, adapter, secret.Name, secret.Data, ordinal)
		if err != nil {
			return nil, err
		}
		params.Validators = append(params.Validators, validator)
		m.s.Log.Debug("keys are ready", "validator", validator.Name, "address", validator.ConsensusAddress)
	}
	genesisJSON, ignoredModules, err := m.genesis(defaultGenesis, params)
	if err != nil {
		return nil, err
	}
	if len(ignoredModules) > 0 {
		m.s.Log.Warn("ignoring settings for modules that this version of the chain does not have", "modules", strings.Join(ignoredModules, ", "))
	}
	if err := m.c.checkValidated(genesisJSON); err != nil {
		return nil, err
	}
	summary := params.Summary()
	layout := roster.OrderOf(vnet)
	hostOf := func(validator genesis.Node) string { return layout.Pod(validator.Ordinal) + "." + m.service }
	genesisConfigMap, err := ConfigMap(vnet.Name, hostOf, summary, genesisJSON)
	if err != nil {
		return nil, err
	}
	if m.c.KeysOnly {
		delete(genesisConfigMap.Data, "genesis.json")
		for _, validator := range summary.Nodes { // the accounts that a user must fund
			if validator.Account != "" {
				genesisConfigMap.Data["accounts"] += validator.Name + " " + validator.Account + "\n"
			}
		}
	} else {
		genesisConfigMap.Data[genesis.InputsEntry] = m.inputs().Encode()
	}
	ns := m.s.Clients.Namespace
	_, err = m.s.Clients.Kube.CoreV1().ConfigMaps(ns).Create(ctx, genesisConfigMap, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		return m.existing(ctx)
	}
	return &storedGenesis{Summary: *summary}, kube.Explain(err, "create", "configmaps", ns, configMap)
}

// generateGenesisFile generates the genesis file of a new chain. It returns nothing for an existing chain.
func (m maker) genesis(defaultGenesis []byte, params genesis.Network) (genesisJSON []byte, ignoredModules []string, err error) {
	if m.c.KeysOnly {
		return nil, nil, nil
	}
	return genesis.Make(defaultGenesis, params)
}

// ensureKeySecret returns a validator's Secret, and creates it if it does not exist.
func (m maker) secret(ctx context.Context, adapter *cosmos.Adapter, ordinal int) (*corev1.Secret, error) {
	ns, name := m.s.Clients.Namespace, census.SecretName(m.s.Network, ordinal)
	secrets := m.s.Clients.Kube.CoreV1().Secrets(ns)
	found, err := secrets.Get(ctx, name, metav1.GetOptions{})
	if !apierrors.IsNotFound(err) {
		return found, kube.Explain(err, "get", "secrets", ns, name)
	}
	content, err := m.newKeys()
	if err != nil {
		return nil, err
	}
	validator, err := m.read(ctx, adapter, name, content, ordinal)
	if err != nil {
		return nil, err
	}
	secret := Secret(name, m.s.Network.Name, validator.Node, content)
	// If each validator has its own StatefulSet, only one pod mounts the Secret. No other pod can then make a kubelet
	// keep a stale copy, so the Secret can be immutable.
	if roster.OrderOf(m.s.Network).Named() {
		secret.Immutable = ptr.To(true)
	}
	created, err := secrets.Create(ctx, secret, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		created, err = secrets.Get(ctx, name, metav1.GetOptions{})
	}
	return created, kube.Explain(err, "create", "secrets", ns, name)
}

// parseValidator validates the keys in a Secret's data, and returns the validator that they identify.
func (m maker) read(
	ctx context.Context, adapter *cosmos.Adapter, secretName string, content map[string][]byte, ordinal int,
) (genesis.Validator, error) {
	validatorKeys, err := census.LoadKeys(m.s.Network, content, fmt.Sprintf("Secret %s/%s", m.s.Clients.Namespace, secretName), ordinal)
	if err == nil {
		validatorKeys, err = m.withOperator(ctx, validatorKeys)
	}
	if err != nil {
		return genesis.Validator{}, err
	}
	return genesis.Describe(adapter, roster.OrderOf(m.s.Network).Name(ordinal), validatorKeys, content[genesis.NodeEntry])
}

// parseSettings returns the overrides of the application's state in genesis.yaml.
func parseSettings(text []byte) (map[string]any, error) {
	overrides, err := genesis.ParseSettings(text)
	if err != nil {
		return nil, fault.New(fault.Config, "ConfigMap chain-settings, entry genesis.yaml").Wrap(err).
			Hint("the entry must map module names to their settings, like app_state in the genesis")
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
