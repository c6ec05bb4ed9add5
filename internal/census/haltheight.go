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

// HaltHeights queries the halt height that is in effect on each node. It returns the heights and the errors by
// ordinal.
func (t *Taker) HaltHeights(ctx context.Context, ordinals []int) (map[int]int64, map[int]error) {
	return queryByOrdinal(ordinals, func(o int) (int64, error) {
		halter, ok := t.Adapter.(chain.Halter)
		if !ok {
			return 0, chain.ErrHaltUnreported
		}
		ctx, cancel := context.WithTimeout(ctx, timeoutOf(o))
		defer cancel()
		return halter.HaltHeight(ctx, t.endpoint(o))
	})
}

// ConfirmHaltHeights checks that nodes report the halt height that their pods set through the chain binary's
// environment variable. It returns the cause for each node that does not, and the errors of failed queries.
func (t *Taker) ConfirmHaltHeights(ctx context.Context, u *workload.Units, ordinals []int) (ignored map[int]string, failed map[int]error) {
	ordinals = slices.DeleteFunc(slices.Clone(ordinals), func(o int) bool {
		return workload.HaltVariable(workload.NodeContainer(u.Each[o].Pod)) == ""
	})
	if len(ordinals) == 0 {
		return nil, nil
	}
	heights, failed := t.HaltHeights(ctx, ordinals)
	ignored = map[int]string{}
	for _, o := range ordinals {
		switch node := workload.NodeContainer(u.Each[o].Pod); {
		case errors.Is(failed[o], chain.ErrHaltUnreported):
			ignored[o] = failed[o].Error()
			delete(failed, o)
		case failed[o] == nil && heights[o] != workload.HaltHeight(node):
			ignored[o] = fmt.Sprintf("its pod sets %s, but the node reports halt height %d", workload.HaltVariable(node), heights[o])
		}
	}
	return ignored, failed
}

// ReadHaltHeights sets HaltIgnored. It omits the nodes that are not ready or do not respond.
func (t *Taker) ReadHaltHeights(ctx context.Context, c *Census) {
	if c.HaltIgnored == nil {
		ready := slices.DeleteFunc(slices.Sorted(maps.Keys(c.Units.Each)), func(o int) bool { return !workload.Ready(c.Units.Each[o].Pod) })
		c.HaltIgnored, _ = t.ConfirmHaltHeights(ctx, c.Units, ready)
	}
}
