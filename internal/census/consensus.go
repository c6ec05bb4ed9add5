package census

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file reads the consensus data of a census: the chain's height, validator set and latest commits.

// splitForQuery selects the nodes to query first: all nodes that status.roster does not record as signing, and up to
// maxQueriedSigners of the signing nodes. It returns the other nodes as rest. The roster is the list of validators in
// the ValidatorNetwork's status.
func (col *Collector) splitForQuery(ordinals []int) (first, rest []int) {
	isSigning := map[int]bool{}
	for _, entry := range col.Network.Status.Roster {
		isSigning[int(entry.Ordinal)] = entry.Signing
	}
	signingCount := 0
	for _, ordinal := range ordinals {
		if isSigning[ordinal] {
			signingCount++
		}
		if isSigning[ordinal] && signingCount > maxQueriedSigners {
			rest = append(rest, ordinal)
			continue
		}
		first = append(first, ordinal)
	}
	return first, rest
}

// readConsensus adds the chain's height, validator set and latest commits to a census. It reads them from the most
// advanced node, and confirms them with a second node.
func (col *Collector) readConsensus(ctx context.Context, census *Census, options Options) error {
	for _, v := range census.AllNodes() {
		if v.Node != nil && v.Node.Height > census.Height {
			census.Height, census.BlockTime = v.Node.Height, v.Node.BlockTime
		}
	}
	for _, witness := range census.Witnesses {
		if witness.Node != nil && witness.Node.Height > census.Height {
			census.Height, census.BlockTime = witness.Node.Height, witness.Node.BlockTime
		}
	}
	if census.Height == 0 {
		return fault.New(fault.Transient, "the chain has no block yet").
			WithAdvice("if the chain has produced blocks, the nodes that have them are down; check them with: %s", remedy.Doctor())
	}
	sources := col.sourcesFor(ctx, census, options.ChangingNodes)
	if len(sources) == 0 {
		return fault.New(fault.Transient, "no validator's node has caught up with the chain at height %d", census.Height).
			WithAdvice("find the cause with: %s", remedy.Doctor())
	}
	if err := col.readSetAndCommits(ctx, census, sources, options.UseNextBlockSet); err != nil {
		return err
	}
	census.ComputeTotals()
	return nil
}

// ComputeTotals derives the block interval, the voting power totals, and each validator's set entry and signature
// count from ConsensusSet and Commits.
func (c *Census) ComputeTotals() {
	c.BlockInterval = chain.AverageInterval(c.Commits)
	c.Power = quorum.Power{Total: c.ConsensusSet.TotalPower()}
	isManaged := map[string]bool{}
	for i := range c.Validators {
		validator := &c.Validators[i]
		isManaged[validator.Identity.Address] = true
		if validator.HasMovedKey() {
			continue
		}
		if m, ok := c.ConsensusSet.Find(validator.Identity.Address); ok {
			validator.SetEntry = &m
		}
		for _, commit := range c.Commits {
			if commit.Signed(validator.Identity.Address) {
				validator.SignedCommits++
			}
		}
	}
	for _, m := range c.ConsensusSet.Members {
		if c.CountsAsLive(m.Address) {
			c.Power.Live += m.Power
		}
		if !isManaged[m.Address] {
			c.UnmanagedValidators = append(c.UnmanagedValidators, m)
		}
	}
}

// sourcesFor returns the nodes from which consensus data is read, the best first. The nodes that the caller is
// changing are used only if no other node of the network is synced, and come after the witnesses.
func (col *Collector) sourcesFor(ctx context.Context, census *Census, changingNodes []int) []Source {
	// A node without peers counts as synced only if its validator has more than two thirds of the voting power, and so
	// can produce blocks alone. SyncedNodes looks that power up in census.ConsensusSet, which is still empty here. So
	// if no node counts as synced, look for a node that produces blocks alone, and take the set from that node.
	if len(census.SyncedNodes()) == 0 {
		for _, v := range census.AllNodes() {
			if set, ok := col.ProducesBlocksAlone(ctx, v.Ordinal, v.Node); ok {
				census.ConsensusSet = set
			}
		}
	}
	sources := col.DataSources(census, changingNodes...)
	if len(census.SyncedNodes(changingNodes...)) == 0 {
		for _, ordinal := range census.SyncedNodes() {
			sources = append(sources, col.source(census, census.Get(ordinal)))
		}
	}
	return sources
}

// readSetAndCommits reads the validator set and the latest commits from the first source that has them all, and
// confirms them with other sources. If no source has CommitWindow commits, as after a state sync or on a young chain,
// it uses the source with the most commits.
func (col *Collector) readSetAndCommits(ctx context.Context, census *Census, sources []Source, useNextBlockSet bool) (err error) {
	var best Source
	for _, source := range sources {
		commits, readErr := col.readLastCommits(ctx, source.Endpoint, source.Height-1, CommitWindow)
		setHeight := source.Height
		if useNextBlockSet {
			setHeight++
		}
		var set chain.Set
		if readErr == nil {
			set, readErr = col.Adapter.Set(ctx, source.Endpoint, setHeight)
		}
		if source.WitnessNumber > 0 && fault.HasCode(readErr, fault.Config) {
			return misconfiguredWitnessError(census.Witnesses[source.WitnessNumber-1], readErr)
		}
		if source.WitnessNumber > 0 && readErr != nil { // any error of an external RPC provider may be temporary
			census.Witnesses[source.WitnessNumber-1].reject(readErr)
			readErr = fault.New(fault.Transient, "witness %d is unavailable", source.WitnessNumber).Wrap(readErr)
		}
		if readErr != nil {
			err = cmp.Or(err, readErr)
			if ctx.Err() != nil || fault.HasCode(readErr, fault.Config) {
				break
			}
			continue
		}
		if best.Endpoint == "" || len(commits) > len(census.Commits) {
			census.ConsensusSet, census.Commits, best = set, commits, source
		}
		if len(commits) == CommitWindow || source.Height <= CommitWindow {
			break
		}
	}
	if best.Endpoint == "" {
		return err
	}
	// WitnessNumber is 0 for a node of this network. confirmVotes compares two such nodes, and crossCheck consults the
	// witnesses.
	second := slices.IndexFunc(sources, func(source Source) bool { return source != best && source.WitnessNumber == 0 })
	if second >= 0 && best.WitnessNumber == 0 && len(census.Commits) > 0 {
		if err := col.confirmVotes(ctx, census, sources[second]); err != nil {
			return err
		}
	}
	if err := col.crossCheck(ctx, census, best); err != nil {
		return err
	}
	census.source = best.Endpoint
	col.readHistory(ctx, census, best.Endpoint)
	return nil
}

// MaxRecordedHeightLead is the greatest number of blocks by which the height in the ValidatorNetwork's status can
// exceed the nodes' height. A greater difference suggests a chain reset.
const MaxRecordedHeightLead = 10

// checkChainHeight returns an error if the chain is far below the height in the ValidatorNetwork's status. The
// chain may have been reset under its old ID, and then has other keys and stakes.
func (col *Collector) checkChainHeight(census *Census) error {
	var height int64
	for _, v := range census.AllNodes() {
		if v.Node == nil || v.IsFollower() && v.Node.CatchingUp {
			continue
		}
		if !v.Node.CatchingUp {
			height = max(height, v.Node.Height)
		} else if len(census.Witnesses) == 0 {
			return nil // the chain may be far ahead of a node that is catching up
		}
	}
	enoughRespond := height > 0 && mostNodesRespond(census) // the loop below also requires a response from every witness
	for _, witness := range census.Witnesses {
		enoughRespond = enoughRespond && witness.Node != nil
		if witness.Node != nil {
			height = max(height, witness.Node.Height)
		}
	}
	recordedHeight := RecordedHeight(col.Network)
	if height == 0 || recordedHeight <= height+MaxRecordedHeightLead {
		return nil
	}
	if !enoughRespond { // the recorded height may have come from a node that is unreachable now
		return fault.New(fault.Transient,
			"the nodes that respond are behind the chain: the best is at height %d, but the ValidatorNetwork's status records height %d",
			height, recordedHeight).
			WithAdvice("check the validators' nodes and spec.chain.witnesses: %s", remedy.Doctor())
	}
	return ResetError(col.Network, height)
}

// mostNodesRespond reports whether more than two thirds of the queried nodes have responded. A smaller group may be
// behind only because it has lost its peers.
func mostNodesRespond(census *Census) bool {
	var responding, failing int
	for _, v := range census.NonFollowerNodes() {
		if v.Node != nil {
			responding++
		} else if v.Pod != nil && v.NodeErr != nil || census.IsPodUnknown(v) {
			failing++
		}
	}
	return responding > 2*failing
}

// confirmVotes checks that a second node reports the same votes for the newest canonical commit that both nodes have.
func (col *Collector) confirmVotes(ctx context.Context, census *Census, second Source) error {
	height := min(census.Commits[len(census.Commits)-1].Height, second.Height-1)
	i := slices.IndexFunc(census.Commits, func(k chain.Commit) bool { return k.Height == height })
	if i < 0 {
		return nil // the second node is too far behind to compare; a synced node lags by at most 2 blocks
	}
	secondCommits, err := col.Adapter.Commits(ctx, second.Endpoint, height, height)
	if errors.Is(err, chain.ErrPruned) {
		return nil // the second node was state-synced after that block
	}
	if err != nil {
		return err
	}
	if len(secondCommits) != 1 || !maps.Equal(secondCommits[0].Votes, census.Commits[i].Votes) {
		return fault.New(fault.Refused, "chain nodes disagree about the signatures of block %d: %s differs from another node", height, second.DisplayName).
			WithAdvice("%s", remedy.FixNode.WithText("check for a fork by comparing the nodes' app hashes"))
	}
	return nil
}
