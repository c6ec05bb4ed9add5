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

// maker creates the key Secrets and the genesis ConfigMap of one network.
type maker struct {
	s        *step.Session
	c        Config
	service  string // the headless Service through which nodes find each other
	settings []byte // genesis.yaml, read once: the kubelet updates it at any time
	fresh    bool   // there was no genesis when this run began, so no node has run
}

// storedGenesis is the content of the genesis ConfigMap.
type storedGenesis struct {
	genesis.Summary
	// edits describes the inputs that have changed since the genesis was generated.
	edits []string
}

func (m maker) inputs() genesis.Inputs { return genesis.InputsOf(m.settings, os.Environ()) }

// existing returns the stored genesis, after checking that its Secrets exist; nil if there is no genesis yet.
func (m maker) existing(ctx context.Context) (*storedGenesis, error) {
	ns, n := m.s.Clients.Namespace, m.s.Network
	found, err := m.s.Clients.Kube.CoreV1().ConfigMaps(ns).Get(ctx, configMap, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, kube.Explain(err, "get", "configmaps", ns, configMap)
	}
	var stored genesis.Summary
	if err := json.Unmarshal([]byte(found.Data["network.json"]), &stored); err != nil {
		return nil, fault.New(fault.Config, "ConfigMap %s/%s, entry network.json", ns, configMap).Wrap(err).
			Hint("Rollcall did not create this ConfigMap; use another namespace")
	}
	if stored.ChainID != n.Spec.Chain.ChainID {
		return nil, fault.New(fault.Config, "namespace %s has the genesis of chain %s, but the network specifies %s",
			ns, stored.ChainID, n.Spec.Chain.ChainID).
			Hint("use another --name: a namespace holds only one network")
	}
	for _, v := range stored.Nodes {
		name := census.SecretName(n, v.Ordinal)
		_, err := m.s.Clients.Kube.CoreV1().Secrets(ns).Get(ctx, name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return nil, fault.New(fault.Refused, "Secret %s/%s is missing, but the genesis depends on its keys", ns, name).
				Hint("restore the Secret; a new key would identify a different validator")
		}
		if err != nil {
			return nil, kube.Explain(err, "get", "secrets", ns, name)
		}
	}
	return &storedGenesis{stored, m.inputs().Edits(found.Data)}, nil
}

// create generates the missing Secrets and the genesis. If another run does so concurrently, the object that was
// created first is used.
func (m maker) create(ctx context.Context) (*storedGenesis, error) {
	n := m.s.Network
	if err := checkNetwork(n); err != nil {
		return nil, err
	}
	adapter, err := cosmos.New(n.Spec.Chain.Options, n.Spec.Chain.ChainID, []chain.Endpoint{census.Endpoint(n, 0)})
	if err != nil {
		return nil, err
	}
	of := genesis.Network{
		Chain: adapter, Denom: adapter.Denom(), Staked: int(n.Spec.Validators), Stake: m.c.Stake, Fee: m.c.Fee, VotingPeriod: m.c.VotingPeriod,
	}
	if of.Stake == "" {
		of.Stake = n.Spec.Stake.Amount
	}
	if m.c.KeysOnly {
		of.Staked = 0
	}
	of.Funds, err = parseFunds(m.c.Funds)
	if err != nil && !m.c.KeysOnly {
		return nil, err
	}
	of.Fundings, err = genesis.ParseFundings(strings.Fields(m.c.Accounts), adapter.AccountPrefix())
	if err != nil {
		return nil, fault.New(fault.Config, "ROLLCALL_GENESIS_ACCOUNTS: %w", err)
	}
	of.Settings, err = parseSettings(m.settings)
	if err != nil {
		return nil, err
	}
	defaults, err := readFile(m.c.Folder, "genesis.json")
	if (err != nil || defaults == nil) && !m.c.KeysOnly {
		return nil, fault.New(fault.Config, "the chain binary's default genesis.json is missing from %s", m.c.Folder).
			Hint("generate the file with rollcall-node init")
	}
	for o := range int(n.Spec.Safety.MaxValidators) {
		secret, err := m.secret(ctx, adapter, o)
		if err != nil {
			return nil, err
		}
		v, err := m.read(ctx, adapter, secret.Name, secret.Data, o)
		if err != nil {
			return nil, err
		}
		of.Validators = append(of.Validators, v)
		m.s.Log.Debug("keys are ready", "validator", v.Name, "address", v.ConsensusAddress)
	}
	text, ignoredModules, err := m.genesis(defaults, of)
	if err != nil {
		return nil, err
	}
	if len(ignoredModules) > 0 {
		m.s.Log.Warn("ignoring settings for modules that this version of the chain does not have", "modules", strings.Join(ignoredModules, ", "))
	}
	if err := m.c.checkValidated(text); err != nil {
		return nil, err
	}
	stored := of.Summary()
	order := roster.OrderOf(n)
	object, err := ConfigMap(n.Name, func(v genesis.Node) string { return order.Pod(v.Ordinal) + "." + m.service }, stored, text)
	if err != nil {
		return nil, err
	}
	if m.c.KeysOnly {
		delete(object.Data, "genesis.json")
		for _, v := range stored.Nodes { // the accounts that a user must fund
			if v.Account != "" {
				object.Data["accounts"] += v.Name + " " + v.Account + "\n"
			}
		}
	} else {
		object.Data[genesis.InputsEntry] = m.inputs().Encode()
	}
	ns := m.s.Clients.Namespace
	_, err = m.s.Clients.Kube.CoreV1().ConfigMaps(ns).Create(ctx, object, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		return m.existing(ctx)
	}
	return &storedGenesis{Summary: *stored}, kube.Explain(err, "create", "configmaps", ns, configMap)
}

// genesis generates the genesis file of a new chain. It returns nothing for an existing chain.
func (m maker) genesis(defaults []byte, of genesis.Network) (text []byte, ignoredModules []string, err error) {
	if m.c.KeysOnly {
		return nil, nil, nil
	}
	return genesis.Make(defaults, of)
}

// secret returns a validator's Secret, and creates it if it does not exist.
func (m maker) secret(ctx context.Context, adapter *cosmos.Adapter, ordinal int) (*corev1.Secret, error) {
	ns, name := m.s.Clients.Namespace, census.SecretName(m.s.Network, ordinal)
	all := m.s.Clients.Kube.CoreV1().Secrets(ns)
	found, err := all.Get(ctx, name, metav1.GetOptions{})
	if !apierrors.IsNotFound(err) {
		return found, kube.Explain(err, "get", "secrets", ns, name)
	}
	content, err := m.newKeys()
	if err != nil {
		return nil, err
	}
	v, err := m.read(ctx, adapter, name, content, ordinal)
	if err != nil {
		return nil, err
	}
	secret := Secret(name, m.s.Network.Name, v.Node, content)
	if roster.OrderOf(m.s.Network).Named() { // only one pod mounts it, so no kubelet keeps a stale copy
		secret.Immutable = ptr.To(true)
	}
	created, err := all.Create(ctx, secret, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		created, err = all.Get(ctx, name, metav1.GetOptions{})
	}
	return created, kube.Explain(err, "create", "secrets", ns, name)
}

// read validates the keys in a Secret's data, and returns the validator that they identify.
func (m maker) read(ctx context.Context, adapter *cosmos.Adapter, name string, content map[string][]byte, ordinal int) (genesis.Validator, error) {
	k, err := census.LoadKeys(m.s.Network, content, fmt.Sprintf("Secret %s/%s", m.s.Clients.Namespace, name), ordinal)
	if err == nil {
		k, err = m.withOperator(ctx, k)
	}
	if err != nil {
		return genesis.Validator{}, err
	}
	return genesis.Describe(adapter, roster.OrderOf(m.s.Network).Name(ordinal), k, content[genesis.NodeEntry])
}

// parseSettings returns the overrides of the application's state in genesis.yaml.
func parseSettings(text []byte) (map[string]any, error) {
	all, err := genesis.ParseSettings(text)
	if err != nil {
		return nil, fault.New(fault.Config, "ConfigMap chain-settings, entry genesis.yaml").Wrap(err).
			Hint("the entry must map module names to their settings, like app_state in the genesis")
	}
	return all, nil
}

// parseFunds parses the initial balance of each validator's account.
func parseFunds(text string) ([]genesis.Coin, error) {
	all, err := genesis.ParseCoins(text)
	if err != nil {
		return nil, fault.New(fault.Config, "ROLLCALL_GENESIS_FUNDS: %w", err)
	}
	return all, nil
}
