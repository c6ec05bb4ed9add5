package cometbft

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/keys"
)

// ConsensusOnlyAdapter implements chain.Adapter for any CometBFT application. It sends the application neither
// queries nor transactions, so it reports no stakes, jail deadlines or upgrade plans.
type ConsensusOnlyAdapter struct{ *comet.Nodes }

var (
	_ chain.Adapter           = (*ConsensusOnlyAdapter)(nil)
	_ chain.BlockHashReporter = (*ConsensusOnlyAdapter)(nil)
)

// NewConsensusOnly returns a ConsensusOnlyAdapter. Its parameters and errors are those of New.
func NewConsensusOnly(options map[string]string, chainID string, endpoints []chain.Endpoint, clientOptions ...comet.Option) (*ConsensusOnlyAdapter, error) {
	nodes, err := newNodes(options, setFromConsensus, chainID, endpoints, clientOptions)
	if err != nil {
		return nil, err
	}
	return &ConsensusOnlyAdapter{nodes}, nil
}

// Check implements chain.Adapter. It verifies only the chain ID. TryEndpoints does that before it calls its function,
// so the function is empty.
func (c *ConsensusOnlyAdapter) Check(ctx context.Context, _ []chain.Identity) error {
	return c.TryEndpoints(ctx, func(context.Context, chain.Endpoint) error { return nil })
}

// Identity implements chain.Adapter. A validator has no operator.
func (*ConsensusOnlyAdapter) Identity(validatorKeys keys.Validator) (chain.Identity, error) {
	return consensusIdentity(validatorKeys)
}

// Power implements chain.Adapter.
func (*ConsensusOnlyAdapter) Power(string) (int64, error) { return 0, nil }

// Record implements chain.Adapter.
func (c *ConsensusOnlyAdapter) Record(ctx context.Context, id chain.Identity) (chain.StakingRecord, error) {
	return c.RecordFromSet(ctx, id)
}

// Preflight implements chain.Adapter, and always refuses.
func (*ConsensusOnlyAdapter) Preflight(context.Context, chain.StakeRequest) error {
	return chain.StakelessChainError("stake a validator")
}

// Stake implements chain.Adapter, and always refuses.
func (c *ConsensusOnlyAdapter) Stake(ctx context.Context, request chain.StakeRequest) (chain.Receipt, error) {
	return chain.Receipt{}, c.Preflight(ctx, request)
}

// Unstake implements chain.Adapter, and always refuses.
func (*ConsensusOnlyAdapter) Unstake(context.Context, chain.OperatorRequest) (chain.Receipt, error) {
	return chain.Receipt{}, chain.StakelessChainError("unstake a validator")
}

// Unjail implements chain.Adapter, and always refuses.
func (*ConsensusOnlyAdapter) Unjail(context.Context, chain.OperatorRequest) (chain.Receipt, error) {
	return chain.Receipt{}, chain.StakelessChainError("unjail a validator")
}

// Outcome implements chain.Adapter. This adapter sends no transaction, but a transaction can be left from the time
// before the chain options selected this adapter.
func (c *ConsensusOnlyAdapter) Outcome(ctx context.Context, tx chain.InFlightTx) (chain.TxOutcome, error) {
	return (&Adapter{Nodes: c.Nodes}).Outcome(ctx, tx)
}
