package cometbft

import (
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
)

// validatorSetOption is the chain option that selects Adapter or ConsensusOnlyAdapter, by one of the two values below.
// The cosmos adapter has the same option.
const (
	validatorSetOption = "validatorSet"
	setFromApplication = "application" // selects Adapter
	setFromConsensus   = "consensus"   // selects ConsensusOnlyAdapter
)

// ConsensusOnlyOptions returns the chain options that select ConsensusOnlyAdapter.
func ConsensusOnlyOptions() map[string]string {
	return map[string]string{validatorSetOption: setFromConsensus}
}

// newNodes parses the options, and returns a client for the nodes. requiredValue is the value of validatorSetOption
// that selects the calling adapter. Any other value is an error.
func newNodes(options map[string]string, requiredValue, chainID string, endpoints []chain.Endpoint, clientOptions []comet.Option) (*comet.Nodes, error) {
	parser := chain.NewOptionParser(options, map[string]string{"haltAfter": "1m", "createEmptyBlocks": "true", validatorSetOption: requiredValue})
	haltAfter, emptyBlocks := parser.Duration("haltAfter"), parser.Bool("createEmptyBlocks")
	if parser.Text(validatorSetOption) != requiredValue {
		parser.MarkInvalid(validatorSetOption, setFromApplication+" or "+setFromConsensus)
	}
	if err := parser.Err(); err != nil {
		return nil, err
	}
	nodes, err := comet.NewNodes(chainID, endpoints, haltAfter, clientOptions...)
	if err == nil {
		nodes.BlocksOnDemand = !emptyBlocks
	}
	return nodes, err
}
