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

// splitForQuery selects the nodes to query first: all that are not recorded as signing, and up to maxObservers of
// the signing ones.
func (t *Taker) splitForQuery(ordinals []int) (first, rest []int) {
	signs := map[int]bool{}
	for _, r := range t.Network.Status.Roster {
		signs[int(r.Ordinal)] = r.Signing
	}
	signing := 0
	for _, o := range ordinals {
		if signs[o] {
			signing++
		}
		if signs[o] && signing > maxObservers {
			rest = append(rest, o)
			continue
		}
		first = append(first, o)
	}
	return first, rest
}

// readConsensus adds the chain's height, validator set and latest commits to a census. It reads them from the most
// advanced node, and confirms them with a second node.
func (t *Taker) readConsensus(ctx context.Context, c *Census, o Options) error {
	for _, v := range c.Nodes() {
		if v.Node != nil && v.Node.Height > c.Height {
			c.Height, c.BlockTime = v.Node.Height, v.Node.BlockTime
		}
	}
	for _, w := range c.Witnesses {
		if w.Node != nil && w.Node.Height > c.Height {
			c.Height, c.BlockTime = w.Node.Height, w.Node.BlockTime
		}
	}
	if c.Height == 0 {
		return fault.New(fault.Transient, "the chain has no block yet").
			Hint("if the chain has produced blocks, the nodes that have them are down; check them with: %s", remedy.Doctor())
	}
	sources := t.sourcesFor(ctx, c, o.Subjects)
	if len(sources) == 0 {
		return fault.New(fault.Transient, "no validator's node has caught up with the chain at height %d", c.Height).
			Hint("find the cause with: %s", remedy.Doctor())
	}
	if err := t.readSetAndCommits(ctx, c, sources, o.Next); err != nil {
		return err
	}
	c.Tally()
	return nil
}

// Tally derives the interval, the power and each validator's membership from Set and Commits.
func (c *Census) Tally() {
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
}

// sourcesFor returns the nodes from which consensus data is read, the best first. The subjects, which the caller
// changes, are used only if no other node of the network is synced, and come after the witnesses. A validator that
// has a quorum by itself needs no peers, and is its own source.
func (t *Taker) sourcesFor(ctx context.Context, c *Census, subjects []int) []Source {
	if len(c.Observers()) == 0 {
		for _, v := range c.Nodes() {
			if set, ok := t.Lone(ctx, v.Ordinal, v.Node); ok {
				c.Set = set
			}
		}
	}
	sources := t.Sources(c, subjects...)
	if len(c.Observers(subjects...)) == 0 {
		for _, o := range c.Observers() {
			sources = append(sources, t.source(c, c.Get(o)))
		}
	}
	return sources
}

// readSetAndCommits reads the validator set and the latest commits from the first source that has them all, and
// confirms them with other sources. A node that was just state-synced has only the newest commits. On a young
// chain, no node has a full Window.
func (t *Taker) readSetAndCommits(ctx context.Context, c *Census, sources []Source, next bool) (err error) {
	var best Source
	for _, s := range sources {
		commits, failed := t.last(ctx, s.Endpoint, s.Height-1, Window)
		setHeight := s.Height
		if next {
			setHeight++
		}
		var set chain.Set
		if failed == nil {
			set, failed = t.Adapter.Set(ctx, s.Endpoint, setHeight)
		}
		if s.Witness > 0 && fault.Is(failed, fault.Config) {
			return misconfigured(c.Witnesses[s.Witness-1], failed)
		}
		if s.Witness > 0 && failed != nil { // whatever a provider answers, a later attempt may succeed
			c.Witnesses[s.Witness-1].reject(failed)
			failed = fault.New(fault.Transient, "witness %d is unavailable", s.Witness).Wrap(failed)
		}
		if failed != nil {
			err = cmp.Or(err, failed)
			if ctx.Err() != nil || fault.Is(failed, fault.Config) {
				break
			}
			continue
		}
		if best.Endpoint == "" || len(commits) > len(c.Commits) {
			c.Set, c.Commits, best = set, commits, s
		}
		if len(commits) == Window || s.Height <= Window {
			break
		}
	}
	if best.Endpoint == "" {
		return err
	}
	second := slices.IndexFunc(sources, func(s Source) bool { return s != best && s.Witness == 0 })
	if second >= 0 && best.Witness == 0 && len(c.Commits) > 0 {
		if err := t.confirm(ctx, c, sources[second]); err != nil {
			return err
		}
	}
	if err := t.crossCheck(ctx, c, best); err != nil {
		return err
	}
	c.source = best.Endpoint
	t.readHistory(ctx, c, best.Endpoint)
	return nil
}

// Idle reports whether the chain waits for a transaction before it makes a block.
func (t *Taker) Idle(ctx context.Context, c *Census) bool {
	phased, ok := t.Adapter.(chain.Phased)
	sources := t.Sources(c)
	if !ok || len(sources) == 0 {
		return false
	}
	p, err := phased.Phase(ctx, sources[0].Endpoint)
	return err == nil && p == chain.Idle
}

// RecordedLead is how many blocks the height in the status may be ahead of the nodes before a chain reset is
// suspected.
const RecordedLead = 10

// checkChainHeight returns an error if the chain is far below the height in the ValidatorNetwork's status. The
// chain may have been reset under its old ID, and then has other keys and stakes.
func (t *Taker) checkChainHeight(c *Census) error {
	var height int64
	for _, v := range c.Nodes() {
		if v.Node == nil || v.Follower() && v.Node.CatchingUp {
			continue
		}
		if !v.Node.CatchingUp {
			height = max(height, v.Node.Height)
		} else if len(c.Witnesses) == 0 {
			return nil // the chain may be far ahead of a node that is catching up
		}
	}
	complete := height > 0 && mostRespond(c) // every witness must respond too
	for _, w := range c.Witnesses {
		complete = complete && w.Node != nil
		if w.Node != nil {
			height = max(height, w.Node.Height)
		}
	}
	recorded := RecordedHeight(t.Network)
	if height == 0 || recorded <= height+RecordedLead {
		return nil
	}
	if !complete { // the recorded height may be that of a node which is unavailable now
		return fault.New(fault.Transient, "the nodes that respond are behind the chain: the best is at height %d, but the ValidatorNetwork's status records height %d", height, recorded).
			Hint("check the validators' nodes and spec.chain.witnesses: %s", remedy.Doctor())
	}
	return ResetError(t.Network, height)
}

// mostRespond reports whether more than two thirds of the queried nodes have responded. A smaller group may be
// behind only because it has lost its peers.
func mostRespond(c *Census) bool {
	var responding, failing int
	for _, v := range c.OfValidators() {
		if v.Node != nil {
			responding++
		} else if v.Pod != nil && v.NodeErr != nil || c.Unknown(v) {
			failing++
		}
	}
	return responding > 2*failing
}

// confirm checks that a second node reports the same votes for the newest canonical commit that both nodes have.
func (t *Taker) confirm(ctx context.Context, c *Census, second Source) error {
	h := min(c.Commits[len(c.Commits)-1].Height, second.Height-1)
	i := slices.IndexFunc(c.Commits, func(k chain.Commit) bool { return k.Height == h })
	if i < 0 {
		return nil // too far behind to compare; Synced allows 2 blocks
	}
	got, err := t.Adapter.Commits(ctx, second.Endpoint, h, h)
	if errors.Is(err, chain.ErrPruned) {
		return nil // it was synced after that block
	}
	if err != nil {
		return err
	}
	if len(got) != 1 || !maps.Equal(got[0].Votes, c.Commits[i].Votes) {
		return fault.New(fault.Refused, "chain nodes disagree about the signatures of block %d: %s differs from another node", h, second.Title).
			Hint("%s", remedy.FixNode.As("check for a fork by comparing the nodes' app hashes"))
	}
	return nil
}
