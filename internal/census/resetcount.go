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

// CountVoting counts the network's validators in the validator set of a new chain, whether or not their nodes
// respond. It returns 0 if the chain has no validator set yet.
func (t *Taker) CountVoting(ctx context.Context, u *workload.Units) (int, error) {
	nodes, _ := t.Nodes(ctx, slices.Sorted(maps.Keys(u.Pods()))) // any node can report the set
	witnesses, _ := t.AskWitnesses(ctx)
	sources := t.references(nodes, witnesses)
	if len(sources) == 0 {
		return 0, fault.New(fault.Transient, "no node reports the validator set of the new chain").Hint("%s", remedy.CommandAgain)
	}
	highest := slices.MaxFunc(sources, func(a, b reference) int { return cmp.Compare(a.Height, b.Height) })
	set, err := t.Adapter.Set(ctx, highest.endpoint, max(1, highest.Height))
	if err != nil && highest.Height > 0 {
		return 0, fmt.Errorf("read the validator set of the new chain: %w", err)
	}
	addresses := t.validatorAddresses(ctx, u, nodes)
	voting := 0
	for _, m := range set.Members {
		if slices.Contains(addresses, m.Address) {
			voting++
		}
	}
	return voting, nil
}

// validatorAddresses returns the consensus addresses of the network's validators. A relaunch may have changed the
// keys, so it prefers the node's own response, then its Secret, and then status.roster.
func (t *Taker) validatorAddresses(ctx context.Context, u *workload.Units, nodes map[int]chain.Node) []string {
	recorded := map[int]string{}
	for _, e := range t.Network.Status.Roster {
		recorded[int(e.Ordinal)] = e.Address
	}
	known := u.Order.Listed().And(u.AskedNodes()).And(slices.Collect(maps.Keys(recorded)))
	validators := slices.DeleteFunc(known.Without(Elsewhere(t.Network)), roster.IsFurther)
	return concurrent.Map(validators, parallel, func(o int) string {
		if address := nodes[o].Address; address != "" {
			return address
		}
		if k, err := t.key(ctx, o); err == nil { // a candidate may have no Secret
			return keys.Address(k.Consensus)
		}
		return recorded[o]
	})
}
