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

// This file polls the chain nodes for new blocks and their signatures, and detects a halt. It normally queries a single
// node, and switches to another node if that node fails or falls behind.

const (
	// blocksShown is the number of blocks that the page shows.
	blocksShown = census.HistoryWindow
	// setRefreshBlocks is the number of blocks after which the voting powers are read again. A validator that joins or
	// leaves the set is detected sooner, because every commit lists the validators.
	setRefreshBlocks = 20
	// concurrentQueries is the number of nodes that are queried concurrently, such as after the current node fails.
	concurrentQueries = 4
	// furtherResponseWait is how long a poll waits for other nodes after one has responded.
	furtherResponseWait = 2 * time.Second
)

// The limits of the delay between two polls. The aim is to poll soon after each block, with about three polls for
// two blocks.
const (
	minPollDelay       = 100 * time.Millisecond
	maxPollDelay       = 5 * time.Second
	minCostlyPollDelay = 2 * time.Second // replaces minPollDelay if a query starts a process or needs several requests
)

// statusReader is a chain.Observer that can read a node's height with one request instead of several.
type statusReader interface {
	Status(ctx context.Context, e chain.Endpoint) (chain.Node, error)
}

func queryStatus(ctx context.Context, client chain.Observer, endpoint chain.Endpoint) (chain.Node, error) {
	if s, ok := client.(statusReader); ok {
		return s.Status(ctx, endpoint)
	}
	return client.Node(ctx, endpoint)
}

// blockPoller polls a chain's nodes for new blocks and their signatures. It is not safe for concurrent use.
type blockPoller struct {
	chainID              string
	client               chain.Observer
	endpoints            []chain.Endpoint
	errs                 []error // the last error of each endpoint; nil if it has not failed
	currentEndpoint      int     // the index of the endpoint that responded last
	lastFallbackEndpoint int     // the index of the fallback endpoint that was tried last; fallbacks are tried in rotation

	haltDetector chain.HaltDetector
	lowestHeight int64 // the lowest height that is not known to be pruned
	observed     ChainObservation
}

func newBlockPoller(chainID string, client chain.Observer, endpoints []chain.Endpoint) *blockPoller {
	return &blockPoller{chainID: chainID, client: client, endpoints: endpoints, errs: make([]error, len(endpoints)), lowestHeight: 1}
}

// poll reads any new blocks. It returns the observed state of the chain, and the delay until the next poll.
func (b *blockPoller) poll(ctx context.Context) (ChainObservation, time.Duration) {
	previousHeight := b.observed.Height
	status, err := b.bestStatus(ctx)
	if err != nil {
		return b.failedPollResult()
	}
	now := time.Now()
	if status.Height > previousHeight {
		arrivedAt := b.estimateArrival(status, now)
		b.haltDetector.Observe(status.Height, arrivedAt)
		b.observed.Height, b.observed.LastBlockAt = status.Height, arrivedAt
		b.observed.Stopped, b.observed.Idle = false, false
	}
	if err := b.readCommits(ctx); err != nil {
		b.errs[b.currentEndpoint] = err
		b.currentEndpoint = (b.currentEndpoint + 1) % len(b.endpoints)
		return b.failedPollResult()
	}
	b.errs[b.currentEndpoint], b.observed.Errs = nil, nil
	b.observed.RespondedAt = now
	if status.Height <= previousHeight || b.haltDetector.TimeSinceProgress(now) > staleAfter {
		mayBeHalted := b.haltDetector.IsHalted(ctx, b.client, b.endpoints[b.currentEndpoint], 0)
		b.observed.Idle = b.haltDetector.IsIdle()
		b.observed.Stopped = mayBeHalted && (b.observed.Idle || b.isHaltConfirmed(now))
	}
	return b.observed, b.pollDelay(status.Height > previousHeight)
}

// estimateArrival estimates when a node received its latest block. Normally that is now. If the board has not polled for a while, the
// block may be much older, so the time in its header is used.
func (b *blockPoller) estimateArrival(status chain.Node, now time.Time) time.Time {
	lastPoll := b.observed.RespondedAt
	switch {
	case now.Sub(lastPoll) <= staleAfter, status.BlockTime.IsZero(), status.BlockTime.After(now):
		return now
	case status.BlockTime.Before(lastPoll):
		return lastPoll
	}
	return status.BlockTime
}

// isHaltConfirmed reports whether the chain has gone without a block for long enough to count as halted. It uses the
// same threshold as the code that writes the ValidatorNetwork's status, so that the board and the status agree.
func (b *blockPoller) isHaltConfirmed(now time.Time) bool {
	_, reportsConsensusPhase := b.client.(chain.PhaseReporter)
	recent := b.observed.Commits[max(0, len(b.observed.Commits)-census.CommitWindow):]
	return b.haltDetector.TimeSinceProgress(now) > halt.Confirmed.Duration(chain.MedianInterval(recent), reportsConsensusPhase)
}

// failedPollResult returns the result of a poll without a valid response. If no node has ever responded, the errors are
// reported only after every node has been tried.
func (b *blockPoller) failedPollResult() (ChainObservation, time.Duration) {
	if slices.Contains(b.errs, nil) && b.observed.RespondedAt.IsZero() {
		return b.observed, minPollDelay
	}
	b.observed.Errs = slices.DeleteFunc(slices.Clone(b.errs), func(err error) bool { return err == nil })
	return b.observed, time.Second
}

// pollDelay returns the time until the next poll. newBlock is true if this poll has found a block.
func (b *blockPoller) pollDelay(newBlock bool) time.Duration {
	blockInterval, minDelay := b.observed.BlockInterval, minPollDelay
	if _, isCheap := b.client.(statusReader); !isCheap {
		minDelay = minCostlyPollDelay
	}
	switch {
	case blockInterval == 0:
		return time.Second
	case b.lacksHistory():
		return minDelay
	case newBlock: // poll shortly before the next block is due
		return min(max(blockInterval*85/100, minDelay), maxPollDelay)
	}
	return min(max(blockInterval/4, minDelay), maxPollDelay)
}

// lacksHistory reports whether the poller has fewer commits than the page shows, and the node has older commits to read.
func (b *blockPoller) lacksHistory() bool {
	n := len(b.observed.Commits)
	return n > 0 && n < blocksShown && b.observed.Commits[0].Height > b.lowestHeight
}

// bestStatus returns the status of the node that responded last or, if that node fails, of a fallback node. If a
// block is overdue, it also queries one other node, because the current node may be cut off from its peers.
func (b *blockPoller) bestStatus(ctx context.Context) (chain.Node, error) {
	best, err := b.syncedStatus(ctx, b.currentEndpoint)
	fallbackCount := 0
	if err != nil {
		b.errs[b.currentEndpoint], fallbackCount = err, concurrentQueries
	} else if b.observed.Height > 0 && b.haltDetector.TimeSinceProgress(time.Now()) > 3*max(b.observed.BlockInterval, time.Second) {
		fallbackCount = 1
	}
	type response struct {
		index int
		node  chain.Node
		err   error
	}
	responses := make([]response, min(fallbackCount, len(b.endpoints)-1))
	// Once one node has responded, a frozen node must not delay the page.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	limitWait := sync.OnceFunc(func() { time.AfterFunc(furtherResponseWait, cancel) })
	if err == nil && fallbackCount > 0 {
		limitWait()
	}
	var wg sync.WaitGroup
	for i := range responses {
		b.lastFallbackEndpoint = (b.lastFallbackEndpoint + 1) % len(b.endpoints)
		if b.lastFallbackEndpoint == b.currentEndpoint {
			b.lastFallbackEndpoint = (b.lastFallbackEndpoint + 1) % len(b.endpoints)
		}
		responses[i].index = b.lastFallbackEndpoint
		wg.Go(func() {
			if responses[i].node, responses[i].err = b.syncedStatus(ctx, responses[i].index); responses[i].err == nil {
				limitWait()
			}
		})
	}
	wg.Wait()
	for _, answer := range responses {
		switch {
		case answer.err != nil:
			b.errs[answer.index] = answer.err
		case err != nil || answer.node.Height > best.Height:
			best, err = answer.node, nil
			b.currentEndpoint = answer.index
		}
	}
	return best, err
}

// syncedStatus returns a node's status. It fails if the node is on another chain or is catching up.
func (b *blockPoller) syncedStatus(ctx context.Context, index int) (status chain.Node, err error) {
	endpoint := b.endpoints[index]
	status, err = queryStatus(ctx, b.client, endpoint)
	switch {
	case err != nil:
		return status, err
	case status.ChainID != b.chainID:
		return status, fault.New(fault.Config, "%s is a node of chain %q, but spec.chain.chainID is %q", endpoint, status.ChainID, b.chainID)
	case status.CatchingUp || status.Height == 0:
		return status, fault.New(fault.Transient, "%s is still catching up (height %d)", endpoint, status.Height)
	}
	return status, nil
}

// readCommits reads the new commits, and refreshes the validator set. It stops one block before the latest, whose
// commit is not final: it has only the votes that this node has received.
func (b *blockPoller) readCommits(ctx context.Context) error {
	observed, lastFinal := &b.observed, b.observed.Height-1
	firstNew := max(lastFinal-census.CommitWindow+1, 1)
	if n := len(observed.Commits); n > 0 {
		if last := observed.Commits[n-1].Height; lastFinal-last > blocksShown {
			observed.Commits = nil // polling was suspended for more blocks than the page shows
		} else {
			firstNew = last + 1
		}
	}
	known := observed.Commits
	if firstNew <= lastFinal {
		fresh, err := b.fetchCommits(ctx, firstNew, lastFinal)
		if err != nil {
			return err
		}
		observed.Commits = slices.Concat(known, fresh)
	}
	// If a vote is missing, all blocks that the page shows are read now, because only a long history shows whether the validator is
	// down or merely votes too late for some blocks. Otherwise the older commits are read in parts, over several polls.
	olderCount := int64(0)
	switch {
	case slices.ContainsFunc(observed.Commits, hasMissingVote):
		olderCount = int64(blocksShown - len(observed.Commits))
	case len(known) > 0:
		olderCount = census.CommitWindow
	}
	if olderCount > 0 && b.lacksHistory() {
		first := observed.Commits[0].Height
		history, err := b.fetchCommits(ctx, max(first-olderCount, b.lowestHeight), first-1)
		if err != nil {
			return err
		}
		observed.Commits = slices.Concat(history, observed.Commits)
	}
	observed.Commits = observed.Commits[max(0, len(observed.Commits)-blocksShown):]
	observed.BlockInterval = chain.AverageInterval(observed.Commits[max(0, len(observed.Commits)-census.CommitWindow):])
	return b.refreshValidatorSet(ctx)
}

func hasMissingVote(commit chain.Commit) bool {
	for address := range commit.Votes {
		if !commit.Signed(address) {
			return true
		}
	}
	return false
}

// fetchCommits returns the commits from one height to another, without those that the node has pruned.
func (b *blockPoller) fetchCommits(ctx context.Context, from, to int64) ([]chain.Commit, error) {
	endpoint := b.endpoints[b.currentEndpoint]
	commits, err := b.client.Commits(ctx, endpoint, from, to)
	var pruned chain.PrunedError
	if !errors.As(err, &pruned) {
		return commits, err
	}
	b.lowestHeight = max(b.lowestHeight, pruned.Lowest)
	if pruned.Lowest > to {
		return nil, nil
	}
	return b.client.Commits(ctx, endpoint, max(from, pruned.Lowest), to)
}

// refreshValidatorSet reads the validator set if the last commit lists different validators, or after setRefreshBlocks.
func (b *blockPoller) refreshValidatorSet(ctx context.Context) error {
	observed := &b.observed
	if len(observed.Commits) == 0 {
		return nil
	}
	votes := observed.Commits[len(observed.Commits)-1].Votes
	notInCommit := func(m chain.SetMember) bool {
		_, found := votes[m.Address]
		return !found
	}
	sameValidators := len(votes) == len(observed.Set.Members) && !slices.ContainsFunc(observed.Set.Members, notInCommit)
	if sameValidators && observed.Height-observed.Set.Height < setRefreshBlocks {
		return nil
	}
	set, err := b.client.Set(ctx, b.endpoints[b.currentEndpoint], observed.Height)
	if err == nil {
		observed.Set = set
	}
	return err
}
