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
	// window is the number of blocks that the page shows.
	window = census.HistoryWindow
	// setRefreshBlocks is the number of blocks after which the voting powers are read again. A change of membership is
	// detected sooner, because every commit lists the members.
	setRefreshBlocks = 20
	// concurrentQueries is the number of nodes that are queried concurrently, such as after the current node fails.
	concurrentQueries = 4
)

// The limits of the delay between two polls. The aim is to poll soon after each block, with about three polls for
// two blocks.
const (
	minPollDelay       = 100 * time.Millisecond
	maxPollDelay       = 5 * time.Second
	minCostlyPollDelay = 2 * time.Second // the minimum if a query starts a process or needs several requests
)

// statusReader is a chain.Observer that can read a node's height with one request instead of several.
type statusReader interface {
	Status(ctx context.Context, e chain.Endpoint) (chain.Node, error)
}

func statusOf(ctx context.Context, nodes chain.Observer, e chain.Endpoint) (chain.Node, error) {
	if s, ok := nodes.(statusReader); ok {
		return s.Status(ctx, e)
	}
	return nodes.Node(ctx, e)
}

// blockPoller polls a chain's nodes for new blocks and their signatures. It is not safe for concurrent use.
type blockPoller struct {
	chainID   string
	nodes     chain.Observer
	endpoints []chain.Endpoint
	errs      []error // the last error of each endpoint; nil if it has not failed
	current   int     // the index of the endpoint that responded last
	fallback  int     // the index of the last fallback endpoint; fallbacks are tried in rotation

	haltDetector chain.HaltDetector
	lowestHeight int64 // the lowest height that is not known to be pruned
	observed     Chain
}

func newBlockPoller(chainID string, nodes chain.Observer, endpoints []chain.Endpoint) *blockPoller {
	return &blockPoller{chainID: chainID, nodes: nodes, endpoints: endpoints, errs: make([]error, len(endpoints)), lowestHeight: 1}
}

// poll reads any new blocks. It returns the observed state of the chain, and the delay until the next poll.
func (b *blockPoller) poll(ctx context.Context) (Chain, time.Duration) {
	before := b.observed.Height
	n, err := b.bestStatus(ctx)
	if err != nil {
		return b.failed()
	}
	now := time.Now()
	if n.Height > before {
		when := b.arrival(n, now)
		b.haltDetector.Observe(n.Height, when)
		b.observed.Height, b.observed.LastBlockAt = n.Height, when
		b.observed.Stopped, b.observed.Idle = false, false
	}
	if err := b.readCommits(ctx); err != nil {
		b.errs[b.current] = err
		b.current = (b.current + 1) % len(b.endpoints)
		return b.failed()
	}
	b.errs[b.current], b.observed.Errs = nil, nil
	b.observed.RespondedAt = now
	if n.Height <= before || b.haltDetector.Waited(now) > staleAfter {
		suspected := b.haltDetector.Halted(ctx, b.nodes, b.endpoints[b.current], 0)
		b.observed.Idle = b.haltDetector.Idle()
		b.observed.Stopped = suspected && (b.observed.Idle || b.haltConfirmed(now))
	}
	return b.observed, b.pollDelay(n.Height > before)
}

// arrival estimates when a node's latest block came. If the board has not been polling, that may be long ago,
// and only the block's own time shows it.
func (b *blockPoller) arrival(n chain.Node, now time.Time) time.Time {
	lastPoll := b.observed.RespondedAt
	switch {
	case now.Sub(lastPoll) <= staleAfter, n.BlockTime.IsZero(), n.BlockTime.After(now):
		return now
	case n.BlockTime.Before(lastPoll):
		return lastPoll
	}
	return n.BlockTime
}

// haltConfirmed applies the same threshold as package census, so that the board and the ValidatorNetwork's status
// agree on a halt.
func (b *blockPoller) haltConfirmed(now time.Time) bool {
	_, phased := b.nodes.(chain.Phased)
	recent := b.observed.Commits[max(0, len(b.observed.Commits)-census.Window):]
	return b.haltDetector.Waited(now) > halt.Confirmed.After(chain.MedianInterval(recent), phased)
}

// failed returns the result of a poll without a valid response. If no node has ever responded, the errors are
// reported only after every node has been tried.
func (b *blockPoller) failed() (Chain, time.Duration) {
	if slices.Contains(b.errs, nil) && b.observed.RespondedAt.IsZero() {
		return b.observed, minPollDelay
	}
	b.observed.Errs = slices.DeleteFunc(slices.Clone(b.errs), func(err error) bool { return err == nil })
	return b.observed, time.Second
}

// pollDelay returns the time until the next poll. newBlock is true if this poll has found a block.
func (b *blockPoller) pollDelay(newBlock bool) time.Duration {
	blockInterval, minDelay := b.observed.Interval, minPollDelay
	if _, quick := b.nodes.(statusReader); !quick {
		minDelay = minCostlyPollDelay
	}
	switch {
	case blockInterval == 0:
		return time.Second
	case b.lacksHistory():
		return minDelay
	case newBlock:
		return min(max(blockInterval*85/100, minDelay), maxPollDelay)
	}
	return min(max(blockInterval/4, minDelay), maxPollDelay)
}

// lacksHistory reports whether older blocks are still to be read.
func (b *blockPoller) lacksHistory() bool {
	n := len(b.observed.Commits)
	return n > 0 && n < window && b.observed.Commits[0].Height > b.lowestHeight
}

// bestStatus returns the status of the node that responded last or, if that node fails, of a fallback node. If a
// block is overdue, it also queries one other node, because the current node may be cut off from its peers.
func (b *blockPoller) bestStatus(ctx context.Context) (chain.Node, error) {
	best, err := b.syncedStatus(ctx, b.current)
	others := 0
	if err != nil {
		b.errs[b.current], others = err, concurrentQueries
	} else if b.observed.Height > 0 && b.haltDetector.Waited(time.Now()) > 3*max(b.observed.Interval, time.Second) {
		others = 1
	}
	type response struct {
		index int
		node  chain.Node
		err   error
	}
	responses := make([]response, min(others, len(b.endpoints)-1))
	var wg sync.WaitGroup
	for i := range responses {
		b.fallback = (b.fallback + 1) % len(b.endpoints)
		if b.fallback == b.current {
			b.fallback = (b.fallback + 1) % len(b.endpoints)
		}
		responses[i].index = b.fallback
		wg.Go(func() { responses[i].node, responses[i].err = b.syncedStatus(ctx, responses[i].index) })
	}
	wg.Wait()
	for _, a := range responses {
		switch {
		case a.err != nil:
			b.errs[a.index] = a.err
		case err != nil || a.node.Height > best.Height:
			best, err = a.node, nil
			b.current = a.index
		}
	}
	return best, err
}

// syncedStatus returns a node's status. It fails if the node is on another chain or is catching up.
func (b *blockPoller) syncedStatus(ctx context.Context, index int) (n chain.Node, err error) {
	e := b.endpoints[index]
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

// readCommits reads the new commits, and refreshes the validator set. It stops one block before the latest, whose
// commit is not final: it has only the votes that this node has received.
func (b *blockPoller) readCommits(ctx context.Context) error {
	c, to := &b.observed, b.observed.Height-1
	next := max(to-census.Window+1, 1)
	if n := len(c.Commits); n > 0 {
		if last := c.Commits[n-1].Height; to-last > window {
			c.Commits = nil // polling was suspended for longer than the window
		} else {
			next = last + 1
		}
	}
	known := c.Commits
	if next <= to {
		fresh, err := b.fetchCommits(ctx, next, to)
		if err != nil {
			return err
		}
		c.Commits = slices.Concat(known, fresh)
	}
	// If a vote is missing, the whole window is read now, because only the whole window distinguishes late votes from an
	// outage. Otherwise older commits are read in parts, over several polls.
	older := int64(0)
	switch {
	case slices.ContainsFunc(c.Commits, lacksVote):
		older = int64(window - len(c.Commits))
	case len(known) > 0:
		older = census.Window
	}
	if older > 0 && b.lacksHistory() {
		first := c.Commits[0].Height
		history, err := b.fetchCommits(ctx, max(first-older, b.lowestHeight), first-1)
		if err != nil {
			return err
		}
		c.Commits = slices.Concat(history, c.Commits)
	}
	c.Commits = c.Commits[max(0, len(c.Commits)-window):]
	c.Interval = chain.Pace(c.Commits[max(0, len(c.Commits)-census.Window):])
	return b.refreshSet(ctx)
}

func lacksVote(commit chain.Commit) bool {
	for address := range commit.Votes {
		if !commit.Signed(address) {
			return true
		}
	}
	return false
}

// fetchCommits returns the commits from one height to another, without those that the node has pruned.
func (b *blockPoller) fetchCommits(ctx context.Context, from, to int64) ([]chain.Commit, error) {
	e := b.endpoints[b.current]
	commits, err := b.nodes.Commits(ctx, e, from, to)
	var pruned chain.Pruned
	if !errors.As(err, &pruned) {
		return commits, err
	}
	b.lowestHeight = max(b.lowestHeight, pruned.Lowest)
	if pruned.Lowest > to {
		return nil, nil
	}
	return b.nodes.Commits(ctx, e, max(from, pruned.Lowest), to)
}

// refreshSet reads the validator set if the last commit has different members, or after setRefreshBlocks.
func (b *blockPoller) refreshSet(ctx context.Context) error {
	c := &b.observed
	if len(c.Commits) == 0 {
		return nil
	}
	votes := c.Commits[len(c.Commits)-1].Votes
	notInCommit := func(m chain.Member) bool {
		_, found := votes[m.Address]
		return !found
	}
	same := len(votes) == len(c.Set.Members) && !slices.ContainsFunc(c.Set.Members, notInCommit)
	if same && c.Height-c.Set.Height < setRefreshBlocks {
		return nil
	}
	set, err := b.nodes.Set(ctx, b.endpoints[b.current], c.Height)
	if err == nil {
		c.Set = set
	}
	return err
}
