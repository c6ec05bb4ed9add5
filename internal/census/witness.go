package census

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/quorum"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// witnesses are those of the ordinals whose nodes are asked first: all that aren't
// known to sign, and some of the others.
func (t *Taker) witnesses(ordinals []int) (first, rest []int) {
	signs := map[int]bool{}
	for _, r := range t.Network.Status.Roster {
		signs[int(r.Ordinal)] = r.Signing
	}
	others := 0
	for _, o := range ordinals {
		if signs[o] {
			others++
		}
		if signs[o] && others > maxWitnesses {
			rest = append(rest, o)
			continue
		}
		first = append(first, o)
	}
	return first, rest
}

// consensus reads the set and the last commits from the most advanced node, and
// has a second node confirm them.
func (t *Taker) consensus(ctx context.Context, c *Census, o Options) error {
	for _, v := range c.Validators {
		if v.Node != nil && v.Node.Height > c.Height {
			c.Height, c.BlockTime = v.Node.Height, v.Node.BlockTime
		}
	}
	if c.Height == 0 {
		return fault.New(fault.Transient, "the chain has no block yet")
	}
	witnesses := t.witnessesOf(ctx, c, o.Subjects)
	if len(witnesses) == 0 {
		return fault.New(fault.Transient, "no validator's node has caught up with the chain at height %d", c.Height)
	}
	if err := t.testify(ctx, c, witnesses, o.Next); err != nil {
		return err
	}
	c.Interval = chain.Pace(c.Commits)
	c.Power = quorum.Power{Total: c.Set.Power()}
	own := map[string]bool{}
	for i := range c.Validators {
		v := &c.Validators[i]
		own[v.Identity.Address] = true
		if v.Elsewhere() {
			continue
		}
		if m, ok := c.Set.Find(v.Identity.Address); ok {
			v.Member = &m
		}
		for _, k := range c.Commits {
			if k.Signed(v.Identity.Address) {
				v.Signed++
			}
		}
	}
	for _, m := range c.Set.Members {
		if c.Alive(m.Address) {
			c.Power.Live += m.Power
		}
		if !own[m.Address] {
			c.Others = append(c.Others, m)
		}
	}
	return nil
}

// witnessesOf returns the ordinals of the nodes that tell of consensus, the best first:
// synced ones, not the subjects' own if there are others. The only validator of a chain
// has no peers, and is its own witness.
func (t *Taker) witnessesOf(ctx context.Context, c *Census, subjects []int) []int {
	if len(c.Observers()) == 0 {
		for _, v := range c.Validators {
			if set, ok := t.Lone(ctx, v.Ordinal, v.Node); ok {
				c.Set = set
			}
		}
	}
	witnesses := c.Observers(subjects...)
	if len(witnesses) == 0 {
		witnesses = c.Observers()
	}
	return witnesses
}

// testify reads the set and the last commits from the first witness that has them all, and
// has another one confirm them. One that was state-synced a moment ago has only the latest;
// of a young chain nobody has more.
func (t *Taker) testify(ctx context.Context, c *Census, witnesses []int, next bool) (err error) {
	best := -1
	for _, o := range witnesses {
		e, at := t.endpoint(o), c.Get(o).Node.Height
		commits, failed := t.Last(ctx, o, at-1, Window)
		decides := at
		if next {
			decides++
		}
		var set chain.Set
		if failed == nil {
			set, failed = t.Adapter.Set(ctx, e, decides)
		}
		if failed != nil {
			err = cmp.Or(err, failed)
			if ctx.Err() != nil || fault.Is(failed, fault.Config) {
				break
			}
			continue
		}
		if best < 0 || len(commits) > len(c.Commits) {
			c.Set, c.Commits, best = set, commits, o
		}
		if len(commits) == Window || at <= Window {
			break
		}
	}
	if best < 0 {
		return err
	}
	for _, o := range witnesses {
		if o != best && len(c.Commits) > 0 {
			return t.confirm(ctx, c, c.Get(o))
		}
	}
	return nil
}

// Idle reports whether the chain waits for a transaction before it makes a block.
func (t *Taker) Idle(ctx context.Context, c *Census) bool {
	phased, ok := t.Adapter.(chain.Phased)
	witnesses := c.Observers()
	if !ok || len(witnesses) == 0 {
		return false
	}
	p, err := phased.Phase(ctx, t.endpoint(witnesses[0]))
	return err == nil && p == chain.Idle
}

// Last returns the last n commits up to a height, or those of them that a validator's
// node has.
func (t *Taker) Last(ctx context.Context, ordinal int, to int64, n int) ([]chain.Commit, error) {
	e, from := t.endpoint(ordinal), max(1, to-int64(n)+1)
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

// Anew is how many blocks the record may be ahead of a chain whose nodes lag.
const Anew = 10

// sameChain checks that the chain is the one that the record tells of. An installation
// that was begun anew under its old id has other keys and stakes.
func (t *Taker) sameChain(c *Census) error {
	var height int64
	for _, v := range c.Validators {
		if v.Node == nil {
			continue
		}
		if v.Node.CatchingUp {
			return nil // its height tells nothing, and others may follow it
		}
		height = max(height, v.Node.Height)
	}
	if height == 0 || t.Network.Status.Height <= height+Anew {
		return nil
	}
	return BeganAnew(t.Network, height)
}

// BeganAnew is the error for a chain at a height that the network's record is far above.
func BeganAnew(n *v1alpha1.ValidatorNetwork, height int64) error {
	return fault.New(fault.Refused, "chain %s is at height %d, but the ValidatorNetwork's status records height %d: the chain was restarted with the same chain ID, or rolled back", n.Spec.Chain.ChainID, height, n.Status.Height).
		Hint(`if this is intended, clear the recorded height and roster, then run the command again: kubectl -n %s patch validatornetwork %s --subresource=status --type=merge -p '{"status":{"height":null,"roster":null}}'`, n.Namespace, n.Name)
}

// confirm checks that a second node tells the same about the newest canonical
// commit that both have.
func (t *Taker) confirm(ctx context.Context, c *Census, second *Validator) error {
	h := min(c.Commits[len(c.Commits)-1].Height, second.Node.Height-1)
	i := slices.IndexFunc(c.Commits, func(k chain.Commit) bool { return k.Height == h })
	if i < 0 {
		return nil // too far behind to testify; Synced allows 2 blocks
	}
	got, err := t.Adapter.Commits(ctx, t.endpoint(second.Ordinal), h, h)
	if errors.Is(err, chain.ErrPruned) {
		return nil // it was synced after that block
	}
	if err != nil {
		return err
	}
	if len(got) != 1 || !maps.Equal(got[0].Votes, c.Commits[i].Votes) {
		return fault.New(fault.Refused, "chain nodes disagree about the signatures of block %d: the node of %s differs from another node", h, c.Title(second.Ordinal)).
			Hint("check for a fork by comparing the nodes' app hashes")
	}
	return nil
}
