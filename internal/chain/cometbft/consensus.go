package cometbft

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// ConsensusOnlyAdapter implements chain.Adapter for any CometBFT application. It sends the application neither
// queries nor transactions, so it reports no stakes, jail deadlines or upgrade plans.
type Consensus struct{ *comet.Nodes }

var (
	_ chain.Adapter   = (*Consensus)(nil)
	_ chain.Historian = (*Consensus)(nil)
)

// NewConsensusOnly returns a ConsensusOnlyAdapter. Its parameters and errors are those of New.
func NewConsensus(options map[string]string, chainID string, endpoints []chain.Endpoint, clientOptions ...comet.Option) (*Consensus, error) {
	nodes, err := newNodes(options, fromConsensus, chainID, endpoints, clientOptions)
	if err != nil {
		return nil, err
	}
	return &Consensus{nodes}, nil
}

// Check implements chain.Adapter. It verifies only the chain ID. TryEndpoints does that before it calls its function,
// so the function is empty.
func (c *Consensus) Check(ctx context.Context, _ []chain.Identity) error {
	return c.Use(ctx, func(context.Context, chain.Endpoint) error { return nil })
}

// Identity implements chain.Adapter. A validator has no operator.
func (*Consensus) Identity(validatorKeys keys.Validator) (chain.Identity, error) {
	return consensusIdentity(validatorKeys)
}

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
func (c *Consensus) Stake(ctx context.Context, request chain.StakeRequest) (chain.Receipt, error) {
	return chain.Receipt{}, c.Preflight(ctx, request)
}

// Unstake implements chain.Adapter, and always refuses.
func (*Consensus) Unstake(context.Context, chain.UnstakeRequest) (chain.Receipt, error) {
	return chain.Receipt{}, chain.RefuseStakeless("unstake a validator")
}

// Unjail implements chain.Adapter, and always refuses.
func (*Consensus) Unjail(context.Context, chain.UnstakeRequest) (chain.Receipt, error) {
	return chain.Receipt{}, chain.RefuseStakeless("unjail a validator")
}

// Outcome implements chain.Adapter. This adapter sends no transaction, but a transaction can be left from the time
// before the chain options selected this adapter.
func (c *Consensus) Outcome(ctx context.Context, tx chain.InFlight) (chain.Outcome, error) {
	return (&Adapter{Nodes: c.Nodes}).Outcome(ctx, tx)
}
