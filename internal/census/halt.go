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

// This file decides whether the chain has halted. It uses a Census.

// ChainProgress states whether a chain produces blocks.
type ChainProgress int

// The values of ChainProgress.
const (
	// ChainProducing means that the last block is recent, or that the nodes are in the pause between two blocks.
	ChainProducing ChainProgress = iota
	// ChainAwaitingTx means that the chain creates no empty blocks, and is waiting for a transaction.
	ChainAwaitingTx
	// ChainHalted means that the chain is halted.
	ChainHalted
)

const (
	// maxHaltConfirmationNodes is the maximum number of nodes that are queried to confirm a halt.
	maxHaltConfirmationNodes = 3
	// minRecheck and maxRecheck bound the wait before a suspected halt is checked again.
	minRecheck, maxRecheck = 500 * time.Millisecond, 2 * time.Second
)

// IsHalted reports whether a halt is confirmed: the last block is older than the threshold halt.Confirmed, and the
// nodes are neither pausing between two blocks nor waiting for a transaction. Callers should check this before they
// rely on signatures, because the last commits of a halted chain do not show who would sign now.
//
// A halt that is younger than the threshold is not detected. Neither is a halt of a chain that reports no block
// times.
func (c *Census) IsHalted() bool { return c.Progress == ChainHalted }

// IsNodeStuck reports whether a validator's node has stopped while the witnesses (spec.chain.witnesses) show that the
// chain continues. A node counts as stuck if it does not report that it is catching up, although its last block is much
// older than the chain's last block. The limit is halt.Confirmed, the time without a block after which a chain counts
// as halted.
func (c *Census) IsNodeStuck(validator Validator) bool {
	node := validator.Node
	behind := node != nil && !node.CatchingUp &&
		node.Height > 0 && c.Height-node.Height > maxLagBlocks
	const reportsPhase = true // selects the shorter threshold, which is for chains that report their consensus phase
	return behind && c.HasUsableWitness() &&
		c.BlockTime.Sub(node.BlockTime) > halt.Confirmed.Duration(chain.MedianInterval(c.Commits), reportsPhase)
}

// haltCaveat returns a warning to append to the message of a halt that only this network's nodes report. If the
// external validators have a quorum by themselves, the chain may be running, and only this network's nodes may be
// stuck. The result is empty in all other cases.
func (c *Census) haltCaveat() string {
	// A witness that this network manages (a follower, such as a sentry) is not independent: it gets stuck together
	// with the validators.
	isIndependent := func(witness Witness) bool { return !witness.isFollower && c.IsWitnessUsable(witness) }
	externalPower := quorum.Power{Total: c.Power.Total, Live: chain.Set{Members: c.UnmanagedValidators}.TotalPower()}
	switch {
	case slices.ContainsFunc(c.Witnesses, isIndependent) || len(c.UnmanagedValidators) == 0 || !externalPower.HasQuorum():
		return ""
	case len(c.Witnesses) > 0:
		return "; no witness confirms this, so this network's nodes may be stuck instead"
	}
	return "; without spec.chain.witnesses, this cannot be distinguished from stuck nodes of this network"
}

// detectChainProgress determines whether the chain produces blocks. It queries nodes only when the last
// block is overdue.
func (col *Collector) detectChainProgress(ctx context.Context, census *Census) (ChainProgress, error) {
	_, reportsPhase := col.Adapter.(chain.PhaseReporter)
	interval := chain.MedianInterval(census.Commits)
	if census.BlockTime.IsZero() || census.TakenAt.Sub(census.BlockTime) <= halt.Confirmed.Duration(interval, reportsPhase) {
		return ChainProducing, nil
	}
	sources := col.DataSources(census)
	sources = sources[:min(len(sources), maxHaltConfirmationNodes)]
	if state := col.progressByPhase(ctx, census, sources); state != ChainHalted {
		return state, nil
	}
	// An old block time alone does not prove a halt. The local clock may be wrong. Or the chain may have just resumed:
	// the first block after a halt or an idle period carries the time at which that period began, so it seems old
	// although it is new. Wait briefly, and check again.
	select {
	case <-ctx.Done():
		return ChainProducing, context.Cause(ctx)
	case <-time.After(min(max(2*interval, minRecheck), maxRecheck)):
	}
	state := col.progressByPhase(ctx, census, sources)
	if col.HasNewBlockSince(ctx, census, maxHaltConfirmationNodes) {
		return ChainProducing, nil
	}
	return state, context.Cause(ctx)
}

// progressByPhase derives the progress from the consensus phase that most of the given nodes report. Nodes that are
// idle or pausing between two blocks show a working chain, and nodes that are still voting on the overdue block show a
// halt. A single node can mislead: a restarted node reports a pause even on a halted chain, and a node whose consensus
// has failed never reports a pause.
func (col *Collector) progressByPhase(ctx context.Context, census *Census, sources []Source) ChainProgress {
	phased, ok := col.Adapter.(chain.PhaseReporter)
	if !ok {
		return ChainHalted
	}
	type response struct {
		phase chain.ConsensusPhase
		err   error
	}
	responses := concurrent.Map(sources, maxConcurrentRequests, func(s Source) response {
		ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
		defer cancel()
		phase, err := phased.Phase(ctx, s.Endpoint)
		return response{phase, err}
	})
	count := map[chain.ConsensusPhase]int{}
	for _, r := range responses {
		if r.err == nil {
			count[r.phase]++
		}
	}
	switch {
	case count[chain.PhaseIdle]+count[chain.PhaseCommitTimeout] <= count[chain.PhaseDeciding], !census.runningNodesHaveQuorum():
		return ChainHalted
	case count[chain.PhaseIdle] > 0:
		return ChainAwaitingTx
	}
	return ChainProducing
}

// runningNodesHaveQuorum reports whether a quorum remains without the validators whose nodes are all known to be down.
func (c *Census) runningNodesHaveQuorum() bool {
	mightBeRunning := func(node Validator) bool {
		return c.IsPodUnknown(node) ||
			node.Pod != nil && (node.NodeErr == nil || workload.IsReady(node.Pod))
	}
	power := c.Power
	power.Live = power.Total
	for _, validator := range c.Validators {
		if !slices.ContainsFunc(c.NodesOf(validator), mightBeRunning) {
			power.Live -= validator.Power()
		}
	}
	return power.HasQuorum()
}
