package loadkeys

import (
	"context"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/roster"
	"github.com/rollcall-dev/rollcall/internal/state/network"
	"github.com/rollcall-dev/rollcall/internal/step"
	"github.com/rollcall-dev/rollcall/steps/internal/gate"
)

// refuseCopies refuses a private consensus key that also exists in another of the network's Kubernetes clusters.
func refuseCopies(ctx context.Context, s *step.Session, ids map[int]chain.Identity) error {
	if err := refuseRecordedKeys(s, ids); err != nil {
		return err
	}
	// A resumed run and an upgrade are not refused. That would not remove the copy, but would leave a validator down or
	// the chain halted.
	if s.Common.Resume || operation.Of(s.Common.Operation).WaitsForHeight {
		return nil
	}
	addresses := map[int]string{}
	for o, id := range ids {
		addresses[o] = id.Address
	}
	// status.roster supplies the addresses of validators whose cluster cannot be read.
	for _, e := range s.Network.Status.Roster {
		if o := int(e.Ordinal); addresses[o] == "" && chain.Status(e.State).Eligible() && network.Move(s.Network, o) == nil {
			addresses[o] = e.Address
		}
	}
	return gate.RefuseKeyCopies(ctx, s, addresses)
}

// refuseRecordedKeys refuses a Secret that holds the key of another staked validator. It covers the validators whose
// own Secret was not read, by their addresses in status.roster.
func refuseRecordedKeys(s *step.Session, ids map[int]chain.Identity) error {
	for _, e := range s.Network.Status.Roster {
		if _, read := ids[int(e.Ordinal)]; read || !chain.Status(e.State).Eligible() {
			continue
		}
		for o, id := range ids {
			if id.Address == e.Address {
				return sameKey(s.Order, int(e.Ordinal), o, id.Address)
			}
		}
	}
	return nil
}

func sameKey(order roster.Order, a, b int, address string) error {
	title := func(o int) string {
		if order.Spread() {
			return order.Title(o) + " in cluster " + order.Cluster(o)
		}
		return order.Title(o)
	}
	return fault.New(fault.Refused, "%s and %s have the same consensus key %s: they would double-sign and be slashed", title(a), title(b), address).
		Hint("give each validator its own consensus key")
}
