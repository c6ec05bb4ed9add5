package census

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
	"github.com/rollcall-dev/rollcall/internal/remedy"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file counts a network's validators after a chain reset, when the ValidatorNetwork's status still describes the
// old chain. Validators are identified by their ordinal, their number in the network.

// CountValidatorsInSet counts the network's validators in the validator set of a new chain, whether or not their nodes
// respond. It returns 0 if the chain has no validator set yet.
func (col *Collector) CountValidatorsInSet(ctx context.Context, nodeStates *workload.NodeStates) (int, error) {
	nodes, _ := col.QueryNodeStatus(ctx, slices.Sorted(maps.Keys(nodeStates.Pods()))) // any node can report the set
	witnesses, _ := col.QueryWitnesses(ctx)
	respondingNodes := col.referenceNodes(nodes, witnesses)
	if len(respondingNodes) == 0 {
		return 0, fault.New(fault.Transient, "no node reports the validator set of the new chain").WithAdvice("%s", remedy.RunCommandAgain)
	}
	highest := slices.MaxFunc(respondingNodes, func(a, b referenceNode) int { return cmp.Compare(a.Height, b.Height) })
	set, err := col.Adapter.Set(ctx, highest.endpoint, max(1, highest.Height))
	if err != nil && highest.Height > 0 {
		return 0, fmt.Errorf("read the validator set of the new chain: %w", err)
	}
	addresses := col.validatorAddresses(ctx, nodeStates, nodes)
	count := 0
	for _, setEntry := range set.Members {
		if slices.Contains(addresses, setEntry.Address) {
			count++
		}
	}
	return count, nil
}

// validatorAddresses returns the consensus addresses of the network's validators. The keys may have changed with the
// reset. The function therefore uses the address that the node reports, or else the key in the Secret, and only as a
// last resort the address that status.roster recorded for the old chain.
func (col *Collector) validatorAddresses(ctx context.Context, nodeStates *workload.NodeStates, nodes map[int]chain.Node) []string {
	recorded := map[int]string{}
	for _, entry := range col.Network.Status.Roster {
		recorded[int(entry.Ordinal)] = entry.Address
	}
	known := nodeStates.Layout.ListedValidators().Union(nodeStates.ExpectedNodes()).Union(slices.Collect(maps.Keys(recorded)))
	// Leave out the validators whose key now belongs to another ValidatorNetwork, and the auxiliary nodes (sentries,
	// and additional nodes of a validator), which have no key of their own.
	validators := slices.DeleteFunc(known.Without(ValidatorsWithMovedKey(col.Network)), roster.IsAuxiliary)
	return concurrent.Map(validators, maxConcurrentRequests, func(ordinal int) string {
		if address := nodes[ordinal].Address; address != "" {
			return address
		}
		if k, err := col.readValidatorKeys(ctx, ordinal); err == nil { // a validator that was never staked may have no Secret
			return keys.Address(k.Consensus)
		}
		return recorded[ordinal]
	})
}
