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

// This file detects a consensus key that exists twice in a network that spans several Kubernetes clusters. Two chain
// nodes with the same key would double-sign.

// checkNoKeyCopies returns an error if a validator's private consensus key also exists in another of the network's
// Kubernetes clusters. identities holds the public identities of the keys that this run has read, by ordinal.
func checkNoKeyCopies(ctx context.Context, s *step.Session, identities map[int]chain.Identity) error {
	if err := checkAgainstRecordedAddresses(s, identities); err != nil {
		return err
	}
	// Two kinds of runs skip the search in the other clusters: an upgrade (WaitsForHeight), and a run that only resumes
	// interrupted work. Refusing such a run would not remove the duplicate key, but would leave the chain halted or a
	// validator down.
	if s.Common.Resume || operation.Get(s.Common.Operation).WaitsForHeight {
		return nil
	}
	addresses := map[int]string{}
	for ordinal, id := range identities {
		addresses[ordinal] = id.Address
	}
	// If a validator's cluster cannot be read, use the address recorded in status.roster. Skip a validator that is
	// being moved to another cluster.
	for _, entry := range s.Network.Status.Roster {
		ordinal := int(entry.Ordinal)
		if addresses[ordinal] == "" && chain.Status(entry.State).IsEligible() && network.ClusterMoveOf(s.Network, ordinal) == nil {
			addresses[ordinal] = entry.Address
		}
	}
	return gate.CheckNoKeyCopies(ctx, s, addresses)
}

// checkAgainstRecordedAddresses returns an error if a Secret holds the key of another staked validator whose own Secret
// this run has not read. The addresses of those validators come from status.roster.
func checkAgainstRecordedAddresses(s *step.Session, identities map[int]chain.Identity) error {
	for _, entry := range s.Network.Status.Roster {
		if _, wasRead := identities[int(entry.Ordinal)]; wasRead || !chain.Status(entry.State).IsEligible() {
			continue
		}
		for ordinal, id := range identities {
			if id.Address == entry.Address {
				return duplicateKeyError(s.Layout, int(entry.Ordinal), ordinal, id.Address)
			}
		}
	}
	return nil
}

func duplicateKeyError(layout roster.Layout, firstOrdinal, secondOrdinal int, address string) error {
	describe := func(ordinal int) string {
		if layout.IsMultiCluster() {
			return layout.DisplayName(ordinal) + " in cluster " + layout.Cluster(ordinal)
		}
		return layout.DisplayName(ordinal)
	}
	return fault.New(fault.Refused, "%s and %s have the same consensus key %s: they would double-sign and be slashed",
		describe(firstOrdinal), describe(secondOrdinal), address).
		WithAdvice("give each validator its own consensus key")
}
