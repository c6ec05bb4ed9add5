package cometbft

import (
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
)

// setOption selects Adapter or Consensus. The cosmos adapter has the same option.
const (
	setOption       = "validatorSet"
	fromApplication = "application"
	fromConsensus   = "consensus"
)

// ConsensusOptions returns the chain options that select Consensus.
func ConsensusOptions() map[string]string { return map[string]string{setOption: fromConsensus} }

// newNodes parses the options, and returns a client for the nodes. source is the required value of setOption.
func newNodes(options map[string]string, source, chainID string, endpoints []chain.Endpoint, client []comet.Option) (*comet.Nodes, error) {
	o := chain.ReadOptions(options, map[string]string{"haltAfter": "1m", "createEmptyBlocks": "true", setOption: source})
	haltAfter, emptyBlocks := o.Duration("haltAfter"), o.Bool("createEmptyBlocks")
	if o.Text(setOption) != source {
		o.Bad(setOption, fromApplication+" or "+fromConsensus)
	}
	if err := o.Err(); err != nil {
		return nil, err
	}
	nodes, err := comet.NewNodes(chainID, endpoints, haltAfter, client...)
	if err == nil {
		nodes.OnDemand = !emptyBlocks
	}
	return nodes, err
}
