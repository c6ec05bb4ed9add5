package census

import (
	"context"
	"slices"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/halt"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/kube/workload"
)

// Progress is whether a chain produces blocks.
type Progress int

// The kinds of progress.
const (
	// Producing means that the last block is recent, or that the nodes are in the pause between two blocks.
	Producing Progress = iota
	// AwaitingTx means that the chain creates no empty blocks, and is waiting for a transaction.
	AwaitingTx
	// Stopped means that the chain is halted.
	Stopped
)

const (
	// haltSources is the maximum number of nodes that are queried to confirm a halt.
	haltSources = 3
	// The bounds of the pause before a suspected halt is checked again.
	minRecheck, maxRecheck = 500 * time.Millisecond, 2 * time.Second
)

// Halted reports whether a halt is confirmed: the last block is older than halt.Confirmed,
// and the nodes are neither between two blocks nor waiting for a transaction. The last commits
// of a halted chain do not show who would sign now. A halt younger than the threshold is not
// detected, and neither is a halt of a chain that reports no block times.
func (c *Census) Halted() bool { return c.Progress == Stopped }

// Stuck reports whether a validator's node has stopped while the witnesses (spec.chain.witnesses) show that the
// chain continues. Such a node does not report that it is catching up, and its last block is older than the
// chain's by more than the halt threshold.
func (c *Census) Stuck(v Validator) bool {
	n := v.Node
	behind := n != nil && !n.CatchingUp &&
		n.Height > 0 && c.Height-n.Height > maxLag
	return behind && c.Witnessed() &&
		c.BlockTime.Sub(n.BlockTime) > halt.Confirmed.After(chain.MedianInterval(c.Commits), true)
}

// haltCaveat returns a suffix for the message of a halt that only this network's nodes report. It is empty unless
// the external validators could continue without those nodes.
func (c *Census) haltCaveat() string {
	independent := func(w Witness) bool { return !w.follower && c.Follows(w) } // sentries get stuck with their validators
	others := quorum.Power{Total: c.Power.Total, Live: chain.Set{Members: c.Others}.Power()}
	switch {
	case slices.ContainsFunc(c.Witnesses, independent) || len(c.Others) == 0 || !others.OK():
		return ""
	case len(c.Witnesses) > 0:
		return "; no witness confirms this, so this network's nodes may be stuck instead"
	}
	return "; without spec.chain.witnesses, this cannot be distinguished from stuck nodes of this network"
}

// progress determines whether the chain produces blocks. It queries nodes only when the last
// block is overdue.
func (t *Taker) progress(ctx context.Context, c *Census) (Progress, error) {
	_, phased := t.Adapter.(chain.Phased)
	interval := chain.MedianInterval(c.Commits)
	if c.BlockTime.IsZero() || c.Taken.Sub(c.BlockTime) <= halt.Confirmed.After(interval, phased) {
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

// progressByPhase derives the progress from the consensus phase that most sources report. A single node can
// mislead: a restarted node pauses even on a halted chain, and a node whose consensus has failed never pauses.
func (t *Taker) progressByPhase(ctx context.Context, c *Census, sources []Source) Progress {
	phased, ok := t.Adapter.(chain.Phased)
	if !ok {
		return Stopped
	}
	type response struct {
		phase chain.Phase
		err   error
	}
	responses := concurrent.Map(sources, parallel, func(s Source) response {
		ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
		defer cancel()
		phase, err := phased.Phase(ctx, s.Endpoint)
		return response{phase, err}
	})
	count := map[chain.Phase]int{}
	for _, r := range responses {
		if r.err == nil {
			count[r.phase]++
		}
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
		if !slices.ContainsFunc(c.NodesOf(v), func(n Validator) bool {
			return c.Unknown(n) ||
				n.Pod != nil && (n.NodeErr == nil || workload.Ready(n.Pod))
		}) {
			power.Live -= v.Power()
		}
	}
	return power.OK()
}
