// Package adapters creates the chain adapter that a network specifies.
package adapters

import (
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/chain/cometbft"
	"github.com/rollcall-dev/rollcall/internal/chain/cosmos"
	"github.com/rollcall-dev/rollcall/internal/chain/exec"
	"github.com/rollcall-dev/rollcall/internal/chain/pocket"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// FromSpec checks that the chain options suit the network's spec, and then calls New.
func FromSpec(spec v1alpha1.ValidatorNetworkSpec, endpoints []chain.Endpoint, clientOptions ...comet.Option) (chain.Adapter, error) {
	if len(spec.Workload.Names) > 0 && strings.TrimSpace(spec.Chain.Options["operatorIndex"]) == cosmos.OrdinalPlaceholder {
		return nil, fault.New(fault.Config, "the chain option operatorIndex cannot be %s in a network with spec.workload.names: "+
			"a validator's position in that list can change, which would change its operator key", cosmos.OrdinalPlaceholder).
			WithAdvice("give each validator its own operator key")
	}
	return New(spec.Chain, endpoints, clientOptions...)
}

// New returns the adapter for a chain. endpoints are the validators' own nodes, in the order in which
// the adapter tries them. The client options apply only to the adapters for which UsesCometBFT is true.
//
// Those adapters need a separate endpoint for each validator, because a CometBFT node reports its own
// consensus key. With a shared endpoint, that key would be attributed to the wrong validator.
func New(chainSpec v1alpha1.ChainSpec, endpoints []chain.Endpoint, clientOptions ...comet.Option) (chain.Adapter, error) {
	if UsesCometBFT(chainSpec.Adapter) && len(endpoints) > 1 && endpoints[0] == endpoints[1] {
		return nil, fault.New(fault.Config, "spec.chain.rpc gives every validator the same address, "+
			"%s, but Rollcall must query each validator's own node", endpoints[0]).
			WithAdvice("use {pod}, {ordinal} or {id} in the address, for example http://{pod}.validator:26657")
	}
	switch chainSpec.Adapter {
	case "cosmos":
		return cosmos.New(chainSpec.Options, chainSpec.ChainID, endpoints, clientOptions...)
	case "cometbft":
		if IsConsensusOnly(chainSpec) {
			return cometbft.NewConsensusOnly(chainSpec.Options, chainSpec.ChainID, endpoints, clientOptions...)
		}
		return cometbft.New(chainSpec.Options, chainSpec.ChainID, endpoints, clientOptions...)
	case "exec":
		return exec.New(chainSpec.Options, chainSpec.ChainID, endpoints)
	case "pocket":
		return pocket.New(chainSpec.Options, chainSpec.ChainID, endpoints)
	}
	return nil, fault.New(fault.Config, "chain adapter %q is not built into this version", chainSpec.Adapter).
		WithAdvice("set spec.chain.adapter to cosmos, cometbft, pocket or exec")
}

// UsesCometBFT reports whether an adapter reaches its chain only through CometBFT's RPC.
func UsesCometBFT(adapter string) bool { return adapter == "cosmos" || adapter == "cometbft" }

// IsStakeless reports whether a chain's consensus set does not depend on stake, as on a proof-of-authority chain. The
// validators of such a chain have no operator accounts.
func IsStakeless(chainSpec v1alpha1.ChainSpec) bool {
	return UsesCometBFT(chainSpec.Adapter) && cosmos.IsStakeless(chainSpec.Options)
}

// OperatorEntry returns the name under which a validator's Secret stores the private key of the operator account. It is
// empty on chains without operator keys.
func OperatorEntry(spec v1alpha1.ValidatorNetworkSpec) string {
	if spec.Chain.Adapter == "cometbft" || IsStakeless(spec.Chain) {
		return ""
	}
	return spec.Keys.OperatorEntry
}
