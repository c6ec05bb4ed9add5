package census

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/concurrent"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

// This file selects the chain nodes from which blocks are read, and reads commits from them. The selection is based on
// a Census.

// Source is a node at the chain's head, from which blocks and state can be read.
type Source struct {
	DisplayName   string
	Endpoint      chain.Endpoint
	Height        int64
	WitnessNumber int // see Witness.Number; 0 for a node of this network
}

func (w Witness) source() Source {
	return Source{DisplayName: w.DisplayName(), Endpoint: w.Endpoint, Height: w.Node.Height, WitnessNumber: w.Number}
}

func (col *Collector) source(census *Census, validator *Validator) Source {
	return Source{DisplayName: "the node of " + census.DisplayName(validator.Ordinal),
		Endpoint: col.endpoint(validator.Ordinal), Height: validator.Node.Height}
}

// DataSources returns the synced nodes, except those whose ordinals are in excluded. The result has two groups. The
// validators' nodes come first, because they have no rate limit. The second group has the followers (the network's
// non-validator nodes) and the witnesses. Within each group, the node with the highest block is first.
func (col *Collector) DataSources(census *Census, excluded ...int) (all []Source) {
	syncedNodes := census.SyncedNodes(excluded...)
	validatorCount := len(roster.WithoutFollowers(syncedNodes))
	for _, ordinal := range slices.Concat(col.localFirst(syncedNodes[:validatorCount]), syncedNodes[validatorCount:]) {
		all = append(all, col.source(census, census.Get(ordinal)))
	}
	for _, witness := range census.Witnesses {
		// A witness that is also a follower was already considered above.
		if witness.Node != nil && census.Height-witness.Node.Height <= maxLagBlocks && !witness.isFollower {
			all = append(all, witness.source())
		}
	}
	for _, group := range [][]Source{all[:validatorCount], all[validatorCount:]} {
		slices.SortStableFunc(group, func(a, b Source) int { return cmp.Compare(b.Height, a.Height) })
	}
	return all
}

// localFirst sorts the nodes in this process's own Kubernetes cluster first, to save requests between clusters.
func (col *Collector) localFirst(nodes []int) []int {
	if !col.Layout.IsMultiCluster() {
		return nodes
	}
	return col.Layout.SortLocalFirst(col.Clients.Cluster, nodes)
}

// HasNewBlockSince reports whether the chain has produced a block since the census was taken. It queries at most
// maxSources nodes.
func (col *Collector) HasNewBlockSince(ctx context.Context, census *Census, maxSources int) bool {
	sources := col.DataSources(census)
	sources = sources[:min(len(sources), maxSources)]
	hasNewBlock := concurrent.Map(sources, maxConcurrentRequests, func(s Source) bool {
		ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
		defer cancel()
		node, err := col.Adapter.Node(ctx, s.Endpoint)
		return err == nil && node.Height > census.Height
	})
	return slices.Contains(hasNewBlock, true)
}

// ReadRecentCommits returns the last count commits up to toHeight, from the first source that has them all. If no
// source has them all, it returns the longest series that it has found.
func (col *Collector) ReadRecentCommits(ctx context.Context, census *Census, toHeight int64, count int) (longest []chain.Commit, err error) {
	for _, s := range col.DataSources(census) {
		commits, readErr := col.readLastCommits(ctx, s.Endpoint, toHeight, count)
		if len(commits) > len(longest) {
			longest = commits
		}
		err = errors.Join(err, readErr)
		if readErr == nil && len(longest) == count || ctx.Err() != nil {
			break
		}
	}
	if len(longest) > 0 {
		return longest, nil
	}
	return nil, err
}

// readLastCommits returns the last count commits up to toHeight. It returns fewer if the node has pruned some of
// them.
func (col *Collector) readLastCommits(ctx context.Context, endpoint chain.Endpoint, toHeight int64, count int) ([]chain.Commit, error) {
	fromHeight := max(1, toHeight-int64(count)+1)
	if toHeight < fromHeight {
		return []chain.Commit{}, nil
	}
	commits, err := col.Adapter.Commits(ctx, endpoint, fromHeight, toHeight)
	var pruned chain.PrunedError
	if !errors.As(err, &pruned) {
		return commits, err
	}
	if pruned.Lowest > toHeight {
		return []chain.Commit{}, nil
	}
	return col.Adapter.Commits(ctx, endpoint, max(fromHeight, pruned.Lowest), toHeight)
}

// indexes returns the valid indexes of the slice: 0, 1, 2 and so on.
func indexes(sources []Source) []int {
	all := make([]int, len(sources))
	for i := range all {
		all[i] = i
	}
	return all
}
