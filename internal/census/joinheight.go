package census

import (
	"context"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
)

// readEarliestSet reads the consensus set of the earliest block that a node has, if the roster has no height yet for any
// validator. A failure is ignored, because the heights of the latest commits are a safe substitute.
func (col *Collector) readEarliestSet(ctx context.Context, census *Census) {
	if slices.ContainsFunc(col.Network.Status.Roster, func(entry v1alpha1.RosterEntry) bool { return entry.JoinedHeight > 0 }) {
		return
	}
	var oldest *Validator
	for i := range census.Validators {
		if node := census.Validators[i].Node; node != nil && node.Earliest > 0 && (oldest == nil || node.Earliest < oldest.Node.Earliest) {
			oldest = &census.Validators[i]
		}
	}
	if oldest == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()
	if set, err := col.Adapter.Set(ctx, col.source(census, oldest).Endpoint, oldest.Node.Earliest); err == nil {
		census.earliestSet = set
	}
}

// FirstHeightInSet returns the first height at which a member of the consensus set is known to be in it.
func (c *Census) FirstHeightInSet(address string) int64 {
	if _, found := c.earliestSet.Find(address); found && !c.JoinedRecently(address) {
		return c.earliestSet.Height
	}
	for _, commit := range c.Commits {
		if _, ok := commit.Votes[address]; ok {
			return commit.Height
		}
	}
	return c.ConsensusSet.Height
}
