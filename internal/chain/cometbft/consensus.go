package cometbft

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// Consensus implements chain.Adapter for any CometBFT application. It sends the application neither
// queries nor transactions, so it reports no stakes, jail deadlines or upgrade plans.
type Consensus struct{ *comet.Nodes }

var (
	_ chain.Adapter   = (*Consensus)(nil)
	_ chain.Historian = (*Consensus)(nil)
)

// NewConsensus returns a Consensus. Its parameters and errors are those of New.
func NewConsensus(options map[string]string, chainID string, endpoints []chain.Endpoint, client ...comet.Option) (*Consensus, error) {
	nodes, err := newNodes(options, fromConsensus, chainID, endpoints, client)
	if err != nil {
		return nil, err
	}
	return &Consensus{nodes}, nil
}

// Check implements chain.Adapter. It verifies only the chain ID, which Use does before it calls a function.
func (c *Consensus) Check(ctx context.Context, _ []chain.Identity) error {
	return c.Use(ctx, func(context.Context, chain.Endpoint) error { return nil })
}

// Identity implements chain.Adapter. A validator has no operator.
func (*Consensus) Identity(k keys.Validator) (chain.Identity, error) { return consensusIdentity(k) }

// Power implements chain.Adapter.
func (*Consensus) Power(string) (int64, error) { return 0, nil }

// Record implements chain.Adapter.
func (c *Consensus) Record(ctx context.Context, id chain.Identity) (chain.Record, error) {
	return c.RecordFromSet(ctx, id)
}

// Preflight implements chain.Adapter, and always refuses.
func (*Consensus) Preflight(context.Context, chain.StakeRequest) error {
	return chain.RefuseStakeless("stake a validator")
}

// Stake implements chain.Adapter, and always refuses.
func (c *Consensus) Stake(ctx context.Context, r chain.StakeRequest) (chain.Receipt, error) {
	return chain.Receipt{}, c.Preflight(ctx, r)
}

// Unstake implements chain.Adapter, and always refuses.
func (*Consensus) Unstake(context.Context, chain.UnstakeRequest) (chain.Receipt, error) {
	return chain.Receipt{}, chain.RefuseStakeless("unstake a validator")
}

// Unjail implements chain.Adapter, and always refuses.
func (*Consensus) Unjail(context.Context, chain.UnstakeRequest) (chain.Receipt, error) {
	return chain.Receipt{}, chain.RefuseStakeless("unjail a validator")
}

// Outcome implements chain.Adapter. A transaction can be left from before the chain options selected Consensus.
func (c *Consensus) Outcome(ctx context.Context, tx chain.InFlight) (chain.Outcome, error) {
	return (&Adapter{Nodes: c.Nodes}).Outcome(ctx, tx)
}
