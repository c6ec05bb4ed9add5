package comet

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// RecordFromSet returns the staking record of a validator on a chain without staking, such as a proof-of-authority
// chain. The validator is Bonded if it is in the consensus set of the next block, and Unstaked otherwise.
func (n *Nodes) RecordFromSet(ctx context.Context, id chain.Identity) (record chain.StakingRecord, err error) {
	err = n.TryEndpoints(ctx, func(ctx context.Context, endpoint chain.Endpoint) error {
		node, err := n.Status(ctx, endpoint)
		if err != nil {
			return err
		}
		set, err := n.Client.Set(ctx, endpoint, node.Height+1)
		if err != nil {
			return err
		}
		record = chain.StakingRecord{Status: chain.Unstaked, Tokens: "0", Height: node.Height, Stakeless: true}
		if validator, found := set.Find(id.Address); found {
			record.Status, record.Power, record.Address = chain.Bonded, validator.Power, validator.Address
		}
		return nil
	})
	return record, err
}
