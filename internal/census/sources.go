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

// Source is a node at the chain's head, from which blocks and state can be read.
type Source struct {
	Title    string
	Endpoint chain.Endpoint
	Height   int64
	Witness  int // its Witness.Number; 0 for a validator's node
}

func (w Witness) source() Source {
	return Source{Title: w.Title(), Endpoint: w.Endpoint, Height: w.Node.Height, Witness: w.Number}
}

func (t *Taker) source(c *Census, v *Validator) Source {
	return Source{Title: "the node of " + c.Title(v.Ordinal), Endpoint: t.endpoint(v.Ordinal), Height: v.Node.Height}
}

// Sources returns the synced nodes other than subjects. The validators' nodes come first, because they have no
// rate limit. Then come the followers (managed nodes without a stake) and the witnesses (spec.chain.witnesses). In
// each group the most advanced node is first.
func (t *Taker) Sources(c *Census, subjects ...int) (all []Source) {
	observers := c.Observers(subjects...)
	own := len(roster.WithoutFollowers(observers))
	for _, o := range slices.Concat(t.localFirst(observers[:own]), observers[own:]) {
		all = append(all, t.source(c, c.Get(o)))
	}
	for _, w := range c.Witnesses {
		if w.Node != nil && c.Height-w.Node.Height <= maxLag && !w.follower {
			all = append(all, w.source())
		}
	}
	for _, group := range [][]Source{all[:own], all[own:]} {
		slices.SortStableFunc(group, func(a, b Source) int { return cmp.Compare(b.Height, a.Height) })
	}
	return all
}

// localFirst prefers the nodes that need no request between clusters.
func (t *Taker) localFirst(nodes []int) []int {
	if !t.Order.Spread() {
		return nodes
	}
	return t.Order.LocalFirst(t.Clients.Cluster, nodes)
}

// Advanced reports whether the chain has produced a block since the census. few is the number of sources to query.
func (t *Taker) Advanced(ctx context.Context, c *Census, few int) bool {
	sources := t.Sources(c)
	sources = sources[:min(len(sources), few)]
	ahead := concurrent.Map(sources, parallel, func(s Source) bool {
		ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
		defer cancel()
		node, err := t.Adapter.Node(ctx, s.Endpoint)
		return err == nil && node.Height > c.Height
	})
	return slices.Contains(ahead, true)
}

// Recent returns the last n commits up to a height, from the first source that has them all, or
// as many as any source has.
func (t *Taker) Recent(ctx context.Context, c *Census, to int64, n int) (most []chain.Commit, err error) {
	for _, s := range t.Sources(c) {
		commits, failed := t.last(ctx, s.Endpoint, to, n)
		if len(commits) > len(most) {
			most = commits
		}
		err = errors.Join(err, failed)
		if failed == nil && len(most) == n || ctx.Err() != nil {
			break
		}
	}
	if len(most) > 0 {
		return most, nil
	}
	return nil, err
}

// last returns the last n commits up to a height, or those of them that a node has.
func (t *Taker) last(ctx context.Context, e chain.Endpoint, to int64, n int) ([]chain.Commit, error) {
	from := max(1, to-int64(n)+1)
	if to < from {
		return []chain.Commit{}, nil
	}
	commits, err := t.Adapter.Commits(ctx, e, from, to)
	var pruned chain.Pruned
	if !errors.As(err, &pruned) {
		return commits, err
	}
	if pruned.Lowest > to {
		return []chain.Commit{}, nil
	}
	return t.Adapter.Commits(ctx, e, max(from, pruned.Lowest), to)
}

func indexes(sources []Source) []int {
	all := make([]int, len(sources))
	for i := range all {
		all[i] = i
	}
	return all
}
