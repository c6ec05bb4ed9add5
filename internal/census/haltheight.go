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

// This file verifies that a chain node will really stop at the halt height that an environment variable of its pod
// sets.

// QueryHaltHeights queries the halt height that is in effect on each node. It returns the heights and the errors by
// ordinal.
func (col *Collector) QueryHaltHeights(ctx context.Context, ordinals []int) (map[int]int64, map[int]error) {
	return queryByOrdinal(ordinals, func(ordinal int) (int64, error) {
		reporter, ok := col.Adapter.(chain.HaltHeightReporter)
		if !ok {
			return 0, chain.ErrHaltHeightUnreported
		}
		ctx, cancel := context.WithTimeout(ctx, timeoutOf(ordinal))
		defer cancel()
		return reporter.HaltHeight(ctx, col.endpoint(ordinal))
	})
}

// ConfirmHaltHeights compares the halt height that each pod sets in an environment variable with the halt height that
// its node reports. It skips pods without that variable. causeByOrdinal has an explanation for each node that reports
// another height, or cannot report any. errByOrdinal has the errors of failed queries.
func (col *Collector) ConfirmHaltHeights(
	ctx context.Context, nodeStates *workload.NodeStates, ordinals []int,
) (causeByOrdinal map[int]string, errByOrdinal map[int]error) {
	ordinals = slices.DeleteFunc(slices.Clone(ordinals), func(ordinal int) bool {
		return workload.HaltVariable(workload.NodeContainer(nodeStates.ByOrdinal[ordinal].Pod)) == ""
	})
	if len(ordinals) == 0 {
		return nil, nil
	}
	heights, errByOrdinal := col.QueryHaltHeights(ctx, ordinals)
	causeByOrdinal = map[int]string{}
	for _, ordinal := range ordinals {
		switch container := workload.NodeContainer(nodeStates.ByOrdinal[ordinal].Pod); {
		case errors.Is(errByOrdinal[ordinal], chain.ErrHaltHeightUnreported):
			causeByOrdinal[ordinal] = errByOrdinal[ordinal].Error()
			delete(errByOrdinal, ordinal)
		case errByOrdinal[ordinal] == nil && heights[ordinal] != workload.HaltHeight(container):
			causeByOrdinal[ordinal] = fmt.Sprintf("its pod sets %s, but the node reports halt height %d", workload.HaltVariable(container), heights[ordinal])
		}
	}
	return causeByOrdinal, errByOrdinal
}

// ReadIgnoredHaltHeights finds the nodes that ignore their pod's halt height (see ConfirmHaltHeights), and stores them
// in the census, the observed state of the network. It does nothing if the census has that result already. It omits the
// nodes that are not ready or do not respond.
func (col *Collector) ReadIgnoredHaltHeights(ctx context.Context, census *Census) {
	if census.IgnoredHaltHeights == nil {
		ready := slices.DeleteFunc(slices.Sorted(maps.Keys(census.NodeStates.ByOrdinal)), func(ordinal int) bool {
			return !workload.IsReady(census.NodeStates.ByOrdinal[ordinal].Pod)
		})
		census.IgnoredHaltHeights, _ = col.ConfirmHaltHeights(ctx, census.NodeStates, ready)
	}
}
