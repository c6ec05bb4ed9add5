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

// Of checks that the chain options suit the network's spec, and then calls New.
func Of(s v1alpha1.ValidatorNetworkSpec, endpoints []chain.Endpoint, client ...comet.Option) (chain.Adapter, error) {
	if len(s.Workload.Names) > 0 && strings.TrimSpace(s.Chain.Options["operatorIndex"]) == cosmos.Ordinal {
		return nil, fault.New(fault.Config, "the chain option operatorIndex cannot be %s in a network with spec.workload.names: "+
			"a validator's position in that list can change, which would change its operator key", cosmos.Ordinal).
			Hint("give each validator its own operator key")
	}
	return New(s.Chain, endpoints, client...)
}

// New returns the adapter for a chain. endpoints are the validators' own nodes, in the order in which
// the adapter tries them. The client options apply only to the adapters for which OnCometBFT is true.
//
// Those adapters need a separate endpoint for each validator, because a CometBFT node reports its own
// consensus key. With a shared endpoint, that key would be attributed to the wrong validator.
func New(c v1alpha1.ChainSpec, endpoints []chain.Endpoint, client ...comet.Option) (chain.Adapter, error) {
	if OnCometBFT(c.Adapter) && len(endpoints) > 1 && endpoints[0] == endpoints[1] {
		return nil, fault.New(fault.Config, "spec.chain.rpc gives every validator the same address, "+
			"%s, but Rollcall must query each validator's own node", endpoints[0]).
			Hint("use {pod}, {ordinal} or {id} in the address, for example http://{pod}.validator:26657")
	}
	switch c.Adapter {
	case "cosmos":
		return cosmos.New(c.Options, c.ChainID, endpoints, client...)
	case "cometbft":
		if ConsensusOnly(c) {
			return cometbft.NewConsensus(c.Options, c.ChainID, endpoints, client...)
		}
		return cometbft.New(c.Options, c.ChainID, endpoints, client...)
	case "exec":
		return exec.New(c.Options, c.ChainID, endpoints)
	case "pocket":
		return pocket.New(c.Options, c.ChainID, endpoints)
	}
	return nil, fault.New(fault.Config, "chain adapter %q is not built into this version", c.Adapter).
		Hint("set spec.chain.adapter to cosmos, cometbft, pocket or exec")
}

// OnCometBFT reports whether an adapter uses only CometBFT's RPC.
func OnCometBFT(adapter string) bool { return adapter == "cosmos" || adapter == "cometbft" }

// Stakeless reports whether a chain's consensus set does not depend on stake; see chain.Record.Stakeless.
// The validators of such a chain have no operators.
func Stakeless(c v1alpha1.ChainSpec) bool {
	return OnCometBFT(c.Adapter) && cosmos.Stakeless(c.Options)
}

// OperatorEntry returns the entry of a validator's Secret that holds its operator key.
// It is empty on chains without operator keys.
func OperatorEntry(s v1alpha1.ValidatorNetworkSpec) string {
	if s.Chain.Adapter == "cometbft" || Stakeless(s.Chain) {
		return ""
	}
	return s.Keys.OperatorEntry
}
