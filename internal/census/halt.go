package census

import (
	"context"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// Progress is whether a chain produces blocks.
type Progress int

// The kinds of progress.
const (
	// Producing: the last block is recent, or the nodes are in the pause between two blocks.
	Producing Progress = iota
	// AwaitingTx: the chain produces blocks only for transactions, and has none.
	AwaitingTx
	// Stopped: the chain is halted.
	Stopped
)

const (
	// haltFloor is the lowest halt threshold. It covers several absent proposers in a row, and a
	// small difference between the local clock and the validators' clocks.
	haltFloor = 30 * time.Second
	// haltFloorUnphased applies where nodes do not report whether they are between two blocks.
	haltFloorUnphased = 90 * time.Second
	// haltBlocks is the halt threshold in block intervals: ten, and one more because a CometBFT
	// block carries the time of the votes for its predecessor.
	haltBlocks = 11
	// haltSources is how many nodes must confirm a halt, where there are as many.
	haltSources = 3
	// The bounds of the pause before a suspected halt is checked again.
	minRecheck, maxRecheck = 500 * time.Millisecond, 2 * time.Second
)

// Halted reports whether the chain is halted: its last block is older than the halt threshold,
// and its nodes are neither between two blocks nor waiting for a transaction. The last commits
// of a halted chain do not show who would sign now. A halt younger than the threshold is not
// detected, and neither is a halt of a chain that reports no block times.
func (c *Census) Halted() bool { return c.Progress == Stopped }

// Stuck reports whether a validator's node has stopped following a chain that witnesses show to
// have continued: the node does not report that it is catching up, and its last block is older than
// the chain's by more than the halt threshold.
func (c *Census) Stuck(v Validator) bool {
	n := v.Node
	return n != nil && !n.CatchingUp && n.Height > 0 && c.Height-n.Height > maxLag && c.Witnessed() &&
		c.BlockTime.Sub(n.BlockTime) > max(haltFloor, haltBlocks*c.typicalInterval())
}

// haltDoubt qualifies a halt that only this network's nodes report, if the other validators could
// continue without them.
func (c *Census) haltDoubt() string {
	others := quorum.Power{Total: c.Power.Total, Live: chain.Set{Members: c.Others}.Power()}
	switch {
	case c.Witnessed() || len(c.Others) == 0 || !others.OK():
		return ""
	case len(c.Witnesses) > 0:
		return "; no witness confirms this, so this network's nodes may be stuck instead"
	}
	return "; without spec.chain.witnesses, this cannot be distinguished from stuck nodes of this network"
}

// typicalInterval is the median time between the last blocks. Unlike the average, it is not
// raised by an earlier halt among them.
func (c *Census) typicalInterval() time.Duration {
	var gaps []time.Duration
	for i := 1; i < len(c.Commits); i++ {
		if previous := c.Commits[i-1]; previous.Height > 1 { // the first block has the genesis time
			gaps = append(gaps, c.Commits[i].Time.Sub(previous.Time))
		}
	}
	if len(gaps) == 0 {
		return 0
	}
	slices.Sort(gaps)
	return gaps[(len(gaps)-1)/2]
}

// progress determines whether the chain produces blocks. It queries nodes only when the last
// block is overdue.
func (t *Taker) progress(ctx context.Context, c *Census) (Progress, error) {
	floor, interval := haltFloorUnphased, c.typicalInterval()
	if _, ok := t.Adapter.(chain.Phased); ok {
		floor = haltFloor
	}
	if c.BlockTime.IsZero() || c.Taken.Sub(c.BlockTime) <= max(floor, haltBlocks*interval) {
		return Producing, nil
	}
	sources := t.Sources(c)
	sources = sources[:min(len(sources), haltSources)]
	if p := t.progressByPhase(ctx, c, sources); p != Stopped {
		return p, nil
	}
	// An old block time alone is no proof: clocks differ, and the first block after a halt or
	// after an idle period carries the time at which that period began.
	select {
	case <-ctx.Done():
		return Producing, context.Cause(ctx)
	case <-time.After(min(max(2*interval, minRecheck), maxRecheck)):
	}
	p := t.progressByPhase(ctx, c, sources)
	if t.Advanced(ctx, c, haltSources) {
		return Producing, nil
	}
	return p, context.Cause(ctx)
}

// progressByPhase follows the majority of the sources: a node that has just restarted pauses
// even on a halted chain, and a node whose consensus has failed never does.
func (t *Taker) progressByPhase(ctx context.Context, c *Census, sources []Source) Progress {
	phased, ok := t.Adapter.(chain.Phased)
	if !ok {
		return Stopped
	}
	phases, _ := askEach(indexes(sources), func(i int) (chain.Phase, error) {
		ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
		defer cancel()
		return phased.Phase(ctx, sources[i].Endpoint)
	})
	count := map[chain.Phase]int{}
	for _, p := range phases {
		count[p]++
	}
	switch {
	case count[chain.Idle]+count[chain.Pausing] <= count[chain.Deciding], !c.quorumRuns():
		return Stopped
	case count[chain.Idle] > 0:
		return AwaitingTx
	}
	return Producing
}

// quorumRuns reports whether the members whose nodes are not known to be down can commit a block.
func (c *Census) quorumRuns() bool {
	power := c.Power
	power.Live = power.Total
	for _, v := range c.Validators {
		if v.Pod == nil || v.NodeErr != nil && !workload.Ready(v.Pod) {
			power.Live -= v.Power()
		}
	}
	return power.OK()
}
