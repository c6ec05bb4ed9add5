package board

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/internal/census"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/halt"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

const (
	// window is how many blocks the page shows.
	window = census.HistoryWindow
	// setBlocks is for how many blocks a set is taken to have the same powers. Who is in it
	// is seen in every commit.
	setBlocks = 20
	// abreast is how many nodes are asked at once when the one that answered doesn't any more.
	abreast = 4
)

// The pause between two looks: about a look and a half for each block, soon after it came.
const (
	soonest = 100 * time.Millisecond
	latest  = 5 * time.Second
	costly  = 2 * time.Second // at least, where a question starts a program or takes several requests
)

// statused is an Observer that tells a height by one request instead of several.
type statused interface {
	Status(ctx context.Context, e chain.Endpoint) (chain.Node, error)
}

func statusOf(ctx context.Context, nodes chain.Observer, e chain.Endpoint) (chain.Node, error) {
	if s, ok := nodes.(statused); ok {
		return s.Status(ctx, e)
	}
	return nodes.Node(ctx, e)
}

// blocks follows a chain by the nodes of its validators. It isn't safe for concurrent use.
type blocks struct {
	chainID   string
	nodes     chain.Observer
	endpoints []chain.Endpoint
	errs      []error // by endpoint, of its last answer; nil before the first
	at        int     // the endpoint that answered last
	turn      int     // the next one that is asked beside it

	seen  chain.HaltDetector
	past  int64 // the first block that nodes still have, as far as known
	found Chain
}

func newBlocks(chainID string, nodes chain.Observer, endpoints []chain.Endpoint) *blocks {
	return &blocks{chainID: chainID, nodes: nodes, endpoints: endpoints, errs: make([]error, len(endpoints)), past: 1}
}

// look asks for news, and returns what is known then and when to look again.
func (b *blocks) look(ctx context.Context) (Chain, time.Duration) {
	before := b.found.Height
	n, err := b.ask(ctx)
	if err != nil {
		return b.failed()
	}
	now := time.Now()
	if n.Height > before {
		when := b.arrival(n, now)
		b.seen.Observe(n.Height, when)
		b.found.Height, b.found.GrewAt, b.found.Stands, b.found.Idle = n.Height, when, false, false
	}
	if err := b.read(ctx); err != nil {
		b.errs[b.at] = err
		b.at = (b.at + 1) % len(b.endpoints)
		return b.failed()
	}
	b.errs[b.at], b.found.Errs, b.found.HeardAt = nil, nil, now
	if n.Height <= before || b.seen.Waited(now) > old {
		suspected := b.seen.Halted(ctx, b.nodes, b.endpoints[b.at], 0)
		b.found.Idle = b.seen.Idle()
		b.found.Stands = suspected && (b.found.Idle || b.haltConfirmed(now))
	}
	return b.found, b.pause(n.Height > before)
}

// arrival estimates when a node's latest block came. If the board has not been polling, that may be long ago,
// and only the block's own time shows it.
func (b *blocks) arrival(n chain.Node, now time.Time) time.Time {
	lastPoll := b.found.HeardAt
	switch {
	case now.Sub(lastPoll) <= old, n.BlockTime.IsZero(), n.BlockTime.After(now):
		return now
	case n.BlockTime.Before(lastPoll):
		return lastPoll
	}
	return n.BlockTime
}

// haltConfirmed applies the threshold of a census, so that the board and the status agree on a halt.
func (b *blocks) haltConfirmed(now time.Time) bool {
	_, phased := b.nodes.(chain.Phased)
	recent := b.found.Commits[max(0, len(b.found.Commits)-census.Window):]
	return b.seen.Waited(now) > halt.Confirmed.After(chain.MedianInterval(recent), phased)
}

// failed is a look without a sound answer. Why that is so is told when all nodes were asked.
func (b *blocks) failed() (Chain, time.Duration) {
	if slices.Contains(b.errs, nil) && b.found.HeardAt.IsZero() {
		return b.found, soonest
	}
	b.found.Errs = slices.DeleteFunc(slices.Clone(b.errs), func(err error) bool { return err == nil })
	return b.found, time.Second
}

// pause is how long nothing new is to be expected.
func (b *blocks) pause(grew bool) time.Duration {
	each, soonest := b.found.Interval, soonest
	if _, quick := b.nodes.(statused); !quick {
		soonest = costly
	}
	switch {
	case each == 0:
		return time.Second
	case b.lacks():
		return soonest
	case grew:
		return min(max(each*85/100, soonest), latest)
	}
	return min(max(each/4, soonest), latest)
}

// lacks reports whether older blocks are still to be read.
func (b *blocks) lacks() bool {
	n := len(b.found.Commits)
	return n > 0 && n < window && b.found.Commits[0].Height > b.past
}

// ask returns what a sound node says of itself: the one that answered last or, without
// an answer, others. When no block comes another one is asked too, since the one that
// answers may be the one that is cut off.
func (b *blocks) ask(ctx context.Context) (chain.Node, error) {
	best, err := b.node(ctx, b.at)
	others := 0
	if err != nil {
		b.errs[b.at], others = err, abreast
	} else if b.found.Height > 0 && b.seen.Waited(time.Now()) > 3*max(b.found.Interval, time.Second) {
		others = 1
	}
	type answer struct {
		at  int
		n   chain.Node
		err error
	}
	answers := make([]answer, min(others, len(b.endpoints)-1))
	var wg sync.WaitGroup
	for i := range answers {
		if b.turn = (b.turn + 1) % len(b.endpoints); b.turn == b.at {
			b.turn = (b.turn + 1) % len(b.endpoints)
		}
		answers[i].at = b.turn
		wg.Go(func() { answers[i].n, answers[i].err = b.node(ctx, answers[i].at) })
	}
	wg.Wait()
	for _, a := range answers {
		switch {
		case a.err != nil:
			b.errs[a.at] = a.err
		case err != nil || a.n.Height > best.Height:
			best, err, b.at = a.n, nil, a.at
		}
	}
	return best, err
}

// node asks one, which must be of this chain and at its head.
func (b *blocks) node(ctx context.Context, at int) (n chain.Node, err error) {
	e := b.endpoints[at]
	n, err = statusOf(ctx, b.nodes, e)
	switch {
	case err != nil:
		return n, err
	case n.ChainID != b.chainID:
		return n, fault.New(fault.Config, "%s is a node of chain %q, but spec.chain.chainID is %q", e, n.ChainID, b.chainID)
	case n.CatchingUp || n.Height == 0:
		return n, fault.New(fault.Transient, "%s is still catching up (height %d)", e, n.Height)
	}
	return n, nil
}

// read brings the commits up to the block before the last, whose own commit is the
// node's view only, and the set up to date.
func (b *blocks) read(ctx context.Context) error {
	c, to := &b.found, b.found.Height-1
	next := max(to-census.Window+1, 1)
	if n := len(c.Commits); n > 0 {
		if last := c.Commits[n-1].Height; to-last > window {
			c.Commits = nil // nobody looked for a while
		} else {
			next = last + 1
		}
	}
	known := c.Commits
	if next <= to {
		news, err := b.commits(ctx, next, to)
		if err != nil {
			return err
		}
		c.Commits = slices.Concat(known, news)
	}
	// Only the whole history distinguishes late votes from an outage. Without a missing vote, it can come in parts.
	older := int64(0)
	switch {
	case slices.ContainsFunc(c.Commits, lacksVote):
		older = int64(window - len(c.Commits))
	case len(known) > 0:
		older = census.Window
	}
	if older > 0 && b.lacks() {
		first := c.Commits[0].Height
		history, err := b.commits(ctx, max(first-older, b.past), first-1)
		if err != nil {
			return err
		}
		c.Commits = slices.Concat(history, c.Commits)
	}
	c.Commits = c.Commits[max(0, len(c.Commits)-window):]
	c.Interval = chain.Pace(c.Commits[max(0, len(c.Commits)-census.Window):])
	return b.members(ctx)
}

func lacksVote(k chain.Commit) bool {
	for address := range k.Votes {
		if !k.Signed(address) {
			return true
		}
	}
	return false
}

// commits reads some, or those of them that the node has.
func (b *blocks) commits(ctx context.Context, from, to int64) ([]chain.Commit, error) {
	e := b.endpoints[b.at]
	ks, err := b.nodes.Commits(ctx, e, from, to)
	var pruned chain.Pruned
	if !errors.As(err, &pruned) {
		return ks, err
	}
	b.past = max(b.past, pruned.Lowest)
	if pruned.Lowest > to {
		return nil, nil
	}
	return b.nodes.Commits(ctx, e, max(from, pruned.Lowest), to)
}

// members reads the set when the last commit has other members, and from time to time.
func (b *blocks) members(ctx context.Context) error {
	c := &b.found
	if len(c.Commits) == 0 {
		return nil
	}
	votes := c.Commits[len(c.Commits)-1].Votes
	same := len(votes) == len(c.Set.Members) && !slices.ContainsFunc(c.Set.Members, func(m chain.Member) bool { _, in := votes[m.Address]; return !in })
	if same && c.Height-c.Set.Height < setBlocks {
		return nil
	}
	set, err := b.nodes.Set(ctx, b.endpoints[b.at], c.Height)
	if err == nil {
		c.Set = set
	}
	return err
}
