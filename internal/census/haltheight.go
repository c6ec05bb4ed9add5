package census

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// This file verifies that a halt height which is set in a pod's environment is in effect on the chain node. Nodes are
// identified by their ordinal, their number in the network.

// QueryHaltHeights queries the halt height that is in effect on each node. It returns the heights and the errors by
// ordinal.
func (col *Taker) HaltHeights(ctx context.Context, ordinals []int) (map[int]int64, map[int]error) {
	return queryByOrdinal(ordinals, func(ordinal int) (int64, error) {
		halter, ok := col.Adapter.(chain.Halter)
		if !ok {
			return 0, chain.ErrHaltUnreported
		}
		ctx, cancel := context.WithTimeout(ctx, timeoutOf(ordinal))
		defer cancel()
		return halter.HaltHeight(ctx, col.endpoint(ordinal))
	})
}

// ConfirmHaltHeights checks that nodes report the halt height that their pods set through the chain binary's
// environment variable. It returns the cause for each node that does not, and the errors of failed queries.
func (col *Taker) ConfirmHaltHeights(
	ctx context.Context, nodeStates *workload.Units, ordinals []int,
) (causeByOrdinal map[int]string, errByOrdinal map[int]error) {
	ordinals = slices.DeleteFunc(slices.Clone(ordinals), func(ordinal int) bool {
		return workload.HaltVariable(workload.NodeContainer(nodeStates.Each[ordinal].Pod)) == ""
	})
	if len(ordinals) == 0 {
		return nil, nil
	}
	heights, errByOrdinal := col.HaltHeights(ctx, ordinals)
	causeByOrdinal = map[int]string{}
	for _, ordinal := range ordinals {
		switch container := workload.NodeContainer(nodeStates.Each[ordinal].Pod); {
		case errors.Is(errByOrdinal[ordinal], chain.ErrHaltUnreported):
			causeByOrdinal[ordinal] = errByOrdinal[ordinal].Error()
			delete(errByOrdinal, ordinal)
		case errByOrdinal[ordinal] == nil && heights[ordinal] != workload.HaltHeight(container):
			causeByOrdinal[ordinal] = fmt.Sprintf("its pod sets %s, but the node reports halt height %d", workload.HaltVariable(container), heights[ordinal])
		}
	}
	return causeByOrdinal, errByOrdinal
}

// ReadIgnoredHaltHeights stores the result of ConfirmHaltHeights in the census (the observed state of the network),
// unless it is stored already. It omits the nodes that are not ready or do not respond.
func (col *Taker) ReadHaltHeights(ctx context.Context, census *Census) {
	if census.HaltIgnored == nil {
		ready := slices.DeleteFunc(slices.Sorted(maps.Keys(census.Units.Each)), func(ordinal int) bool {
			return !workload.Ready(census.Units.Each[ordinal].Pod)
		})
		census.HaltIgnored, _ = col.ConfirmHaltHeights(ctx, census.Units, ready)
	}
}
