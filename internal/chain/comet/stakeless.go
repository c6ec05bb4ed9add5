package comet

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// RecordFromSet returns the record of a validator on a chain without staking. The validator is Bonded if
// it is in the consensus set of the next block, and Unstaked otherwise.
func (n *Nodes) RecordFromSet(ctx context.Context, id chain.Identity) (r chain.Record, err error) {
	err = n.Use(ctx, func(ctx context.Context, e chain.Endpoint) error {
		node, err := n.Status(ctx, e)
		if err != nil {
			return err
		}
		set, err := n.Client.Set(ctx, e, node.Height+1)
		if err != nil {
			return err
		}
		r = chain.Record{Status: chain.Unstaked, Tokens: "0", Height: node.Height, Stakeless: true}
		if m, found := set.Find(id.Address); found {
			r.Status, r.Power, r.Address = chain.Bonded, m.Power, m.Address
		}
		return nil
	})
	return r, err
}
