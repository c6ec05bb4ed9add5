package adopt

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/bootstrap/profile"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/adapters"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/chain/cometbft"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// The values of spec.chain.adapter that an adoption can propose.
const cosmosAdapter, cometAdapter = "cosmos", "cometbft"

// queryChain initializes the proposed ValidatorNetwork, and reads the staking record of each chain node. For a new network, it also detects
// the adapter (the code that queries this kind of chain), the chain options, and the amount to stake for validators that are added later.
func (a *adoption) queryChain(ctx context.Context) error {
	if a.existing != nil {
		a.network = a.existing.DeepCopy()
	} else {
		a.network = newNetwork(a.namespace, a.Network, a.chainID())
		if err := a.detectChain(ctx, &a.network.Spec.Chain); err != nil {
			return err
		}
	}
	if err := a.createAdapter(); err != nil {
		return err
	}
	stakeless := adapters.IsStakeless(a.network.Spec.Chain)
	if stakeless && (a.Stake != "" || len(a.OperatorKeys) > 0) {
		return fault.New(fault.Config, "the validator set of chain %s does not come from x/staking, so Rollcall sends no transaction",
			a.chainID()).
			WithAdvice("omit --stake and --operator-key")
	}
	errs := forEachConcurrently(a.nodes, func(chainNode *node) (err error) {
		if chainNode.stakingRecord, err = a.adapter.Record(ctx, chain.Identity{Address: chainNode.status.Address}); err != nil {
			return fmt.Errorf("read the staking record of %s: %w", chainNode.name, err)
		}
		return nil
	})
	if err := cmp.Or(errs...); err != nil || a.existing != nil || stakeless {
		return err
	}
	return a.proposeStake(ctx)
}

// newNetwork returns a network without validators. It sets the CRD's defaults for the names of Secrets and their entries, because the proposal
// needs those names before the API server has applied its defaults.
func newNetwork(namespace, name, chainID string) *v1alpha1.ValidatorNetwork {
	return &v1alpha1.ValidatorNetwork{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name},
		Spec: v1alpha1.ValidatorNetworkSpec{
			Chain: v1alpha1.ChainSpec{Adapter: cosmosAdapter, ChainID: chainID},
			Keys: v1alpha1.KeysSpec{
				Secret: "{pod}-keys", ConsensusEntry: "priv_validator_key.json", PublicEntry: "pub_validator_key.json",
				OperatorSecret: operatorSecretTemplate, OperatorEntry: "operator.mnemonic",
			},
			Drift: v1alpha1.DriftSpec{Policy: v1alpha1.DriftReport},
		},
	}
}

// createAdapter creates the adapter for the current chain options of the proposed network.
func (a *adoption) createAdapter() error {
	endpoints, route, err := a.syncedNodes()
	if err == nil {
		a.adapter, err = adapters.New(a.network.Spec.Chain, endpoints, route)
	}
	return err
}

// newSDKAdapter returns an adapter for the queries that only the Cosmos SDK answers.
func (a *adoption) newSDKAdapter(options map[string]string) (*cosmos.Adapter, error) {
	endpoints, route, err := a.syncedNodes()
	if err != nil {
		return nil, err
	}
	return cosmos.New(options, a.chainID(), endpoints, route)
}

// syncedNodes returns the nodes to query, highest block first, and a client option that routes requests to their pods.
func (a *adoption) syncedNodes() ([]chain.Endpoint, comet.Option, error) {
	synced := slices.DeleteFunc(slices.Clone(a.nodes), func(chainNode *node) bool { return chainNode.status.CatchingUp || chainNode.status.Height == 0 })
	if len(synced) == 0 {
		return nil, nil, fault.New(fault.Transient, "no node of chain %s is synced, so the current validators are unknown", a.chainID()).
			WithAdvice("run the command again when a node has caught up")
	}
	slices.SortStableFunc(synced, func(chainNode, other *node) int { return cmp.Compare(other.status.Height, chainNode.status.Height) })
	var endpoints []chain.Endpoint
	route := podRouter{}
	for _, chainNode := range synced {
		if route[chainNode.pod.Name] == nil { // requests are routed by pod name, so skip a name that repeats in another cluster
			endpoints = append(endpoints, chainNode.endpoint())
			route[chainNode.pod.Name] = a.clients.ForCluster(chainNode.cluster)
		}
	}
	return endpoints, comet.WithTransport(route), nil
}

// detectChain sets the adapter and the chain options of a new network.
func (a *adoption) detectChain(ctx context.Context, spec *v1alpha1.ChainSpec) error {
	validatorSetOption := maps.Clone(a.ChainOptions)
	maps.DeleteFunc(validatorSetOption, func(name, _ string) bool { return name != cosmos.ValidatorSetOption })
	sdk, err := a.newSDKAdapter(validatorSetOption)
	if err != nil {
		return err
	}
	usesSDK, err := sdk.UsesSDK(ctx)
	switch {
	case err != nil:
		return err
	case usesSDK:
		spec.Options, err = a.detectSDKOptions(ctx, sdk)
	default:
		spec.Adapter, spec.Options = cometAdapter, cometbft.ConsensusOnlyOptions()
		maps.Copy(spec.Options, a.ChainOptions)
		a.warn("the application is not built with the Cosmos SDK, so no jail deadline is known",
			remedy.Text("before a roll, check how many blocks the application lets a validator miss"))
	}
	return err
}

// detectSDKOptions returns the chain options of a Cosmos SDK chain.
func (a *adoption) detectSDKOptions(ctx context.Context, sdk *cosmos.Adapter) (map[string]string, error) {
	options, err := sdk.DetectOptions(ctx)
	if fault.HasCode(err, fault.Chain) {
		return nil, fault.New(fault.Config, "chain %s does not answer the queries of the Cosmos SDK's x/staking module", a.chainID()).
			Because("%w", err).
			WithAdvice("if its validator set does not come from x/staking, add --chain-option validatorSet=consensus; " +
				"for other adapters, see docs/reference/chains.md")
	}
	if err != nil {
		return nil, err
	}
	// No node reports the coin type, so it is taken from the built-in profile with the same prefix and
	// denomination.
	profiles, _, err := profile.All()
	for _, p := range profiles {
		sameChain := p.Options["bech32Prefix"] == options["bech32Prefix"] && p.Options["denom"] == options["denom"]
		if coinType := p.Options["coinType"]; coinType != "" && sameChain {
			options["coinType"] = coinType
		}
	}
	maps.Copy(options, a.ChainOptions)
	return options, err
}

// proposeStake sets the stake and the commission for validators that are added later. It copies them from the
// adopted validator with the smallest self-delegation.
func (a *adoption) proposeStake(ctx context.Context) error {
	sdk, err := a.newSDKAdapter(a.network.Spec.Chain.Options)
	if err != nil {
		return err
	}
	var smallest *cosmos.ValidatorTerms
	for _, chainNode := range a.nodes {
		if !chainNode.isStaked() {
			continue
		}
		terms, err := sdk.QueryValidatorTerms(ctx, chainNode.stakingRecord.Operator)
		if err != nil {
			return fmt.Errorf("read the self-delegation of %s: %w", chainNode.name, err)
		}
		if terms.SelfDelegation.Sign() > 0 && (smallest == nil || terms.SelfDelegation.Cmp(smallest.SelfDelegation) < 0) {
			smallest = &terms
		}
	}
	spec := &a.network.Spec
	spec.Stake.Amount = a.Stake
	if smallest != nil {
		spec.Stake.Amount = cmp.Or(a.Stake, smallest.SelfDelegation.String()+spec.Chain.Options["denom"])
		maps.Copy(spec.Chain.Options, smallest.Commission)
		maps.Copy(spec.Chain.Options, a.ChainOptions)
	}
	if err := a.createAdapter(); err != nil || !slices.ContainsFunc(a.nodes, (*node).isStaked) {
		return err
	}
	if spec.Stake.Amount == "" {
		return fault.New(fault.Config, "no validator has a self-delegation, so the stake of later validators is unknown").
			WithAdvice("add --stake AMOUNT%s", spec.Chain.Options["denom"])
	}
	if strings.Trim(spec.Stake.Amount, "0123456789") == "" {
		spec.Stake.Amount += spec.Chain.Options["denom"]
	}
	_, err = a.adapter.Power(spec.Stake.Amount)
	return err
}
