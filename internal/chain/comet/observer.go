package comet

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"sync"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// This file reads a node's status, validator sets and commits, and verifies each commit against its validator set.

const (
	// perPage is CometBFT's maximum page size.
	perPage = 100
	// parallelCommits is the maximum number of concurrent requests for commits.
	parallelCommits = 8
	// parallelSignatures limits the total number of signatures in the concurrent requests, which lowers the
	// concurrency for a large set. A commit takes about 1 KiB of memory for each signature until it is verified.
	parallelSignatures = 2000
	// maxCommitRange limits the range of one call of Commits, which is meant for recent blocks.
	maxCommitRange = 10000
)

var (
	_ chain.Observer      = (*Client)(nil)
	_ chain.PhaseReporter = (*Client)(nil)
)

// Status returns a node's status. Unlike Node, it omits the peers, and so needs only one request.
func (c *Client) Status(ctx context.Context, endpoint chain.Endpoint) (node chain.Node, err error) {
	err = c.call(ctx, endpoint, "status", nil, func(raw []byte) error {
		node, err = parseStatus(raw)
		return err
	})
	return node, err
}

// Node implements chain.Observer.
func (c *Client) Node(ctx context.Context, endpoint chain.Endpoint) (chain.Node, error) {
	if c.isThirdParty(endpoint) { // third-party RPC providers often block net_info
		return c.Status(ctx, endpoint)
	}
	var (
		peerCount int
		peersErr  error
		links     *chain.PeerConnections
		done      = make(chan struct{})
	)
	go func() {
		defer close(done)
		peersErr = c.call(ctx, endpoint, "net_info", nil, func(raw []byte) (err error) {
			if list, err := parsePeers(raw); err == nil {
				peerCount, links = len(list), &chain.PeerConnections{Peers: list}
				return nil
			}
			peerCount, err = parsePeerCount(raw)
			return err
		})
	}()
	node, err := c.Status(ctx, endpoint)
	<-done
	if err == nil {
		err = peersErr
	}
	node.Peers, node.Links = peerCount, links
	if links != nil {
		links.Head = node.Head()
		links.ID = node.NodeID
	}
	return node, err
}

// Phase implements chain.PhaseReporter.
func (c *Client) Phase(ctx context.Context, endpoint chain.Endpoint) (phase chain.ConsensusPhase, err error) {
	err = c.call(ctx, endpoint, "consensus_state", nil, func(raw []byte) error {
		phase, err = parsePhase(raw)
		return err
	})
	return phase, err
}

// Set implements chain.Observer. height can be one above the node's latest height, because the set of the next block is
// already known. For a later height, the error is ErrFutureHeight.
func (c *Client) Set(ctx context.Context, endpoint chain.Endpoint, height int64) (chain.Set, error) {
	if height == 0 {
		node, err := c.Status(ctx, endpoint)
		if err != nil {
			return chain.Set{}, err
		}
		height = node.Height
		if height == 0 {
			return chain.Set{}, fault.New(fault.Transient, "query %s for the validator set: the node has no block yet", endpoint)
		}
	}
	var members []typedMember
	err := c.retryIfThirdParty(ctx, endpoint, ErrFutureHeight, func() (err error) {
		members, err = c.queryMembers(ctx, endpoint, height)
		return err
	})
	if err != nil {
		return chain.Set{}, err
	}
	return toSet(height, members), nil
}

func toSet(height int64, members []typedMember) chain.Set {
	set := chain.Set{Height: height, Members: make([]chain.SetMember, len(members))}
	for i, m := range members {
		set.Members[i] = m.SetMember
	}
	return set
}

// queryMembers reads all pages of the validator set at a height.
func (c *Client) queryMembers(ctx context.Context, endpoint chain.Endpoint, height int64) ([]typedMember, error) {
	var collected []typedMember
	seen := map[string]bool{}
	for pageNumber := 1; ; pageNumber++ {
		var validators validatorPage
		err := c.call(ctx, endpoint, "validators", map[string]any{
			"height": fmt.Sprint(height), "page": fmt.Sprint(pageNumber), "per_page": fmt.Sprint(perPage),
		}, func(raw []byte) (err error) {
			if validators, err = parseValidators(raw); err != nil {
				return err
			}
			if validators.height != height {
				return fmt.Errorf("requested height %d, got %d", height, validators.height)
			}
			if len(collected)+len(validators.members) > validators.total {
				return fmt.Errorf("got %d validators, but the total is %d", len(collected)+len(validators.members), validators.total)
			}
			for _, m := range validators.members {
				if seen[m.Address] {
					return fmt.Errorf("duplicate validator %s", m.Address)
				}
				seen[m.Address] = true
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
		collected = append(collected, validators.members...)
		if len(collected) == validators.total {
			break
		}
	}
	var power int64
	for _, m := range collected {
		// power and m.Power are both at most 2^60, so their sum can't overflow before the check.
		power += m.Power
		if power > maxPower {
			return nil, fault.New(fault.Chain, "%s %w (validators): more voting power than the protocol allows", endpoint, ErrInvalidResponse)
		}
	}
	return collected, nil
}

func (c *Client) querySignedHeader(ctx context.Context, endpoint chain.Endpoint, height int64) (header signedHeader, err error) {
	err = c.call(ctx, endpoint, "commit", map[string]any{"height": fmt.Sprint(height)}, func(raw []byte) error {
		if header, err = parseCommit(raw); err != nil {
			return err
		}
		header.digest = sha256.Sum256(raw)
		if header.height != height {
			return fmt.Errorf("requested height %d, got %d", height, header.height)
		}
		return nil
	})
	return header, err
}

// Commits implements chain.Observer. The error is ErrFutureHeight if to is at or above the node's latest height. The
// commit of the latest block is not canonical until the next block includes it.
func (c *Client) Commits(ctx context.Context, endpoint chain.Endpoint, from, to int64) ([]chain.Commit, error) {
	if from < 1 || to < from || to-from >= maxCommitRange {
		return nil, fmt.Errorf("query %s for commits: invalid height range %d to %d", endpoint, from, to)
	}
	commits := make([]chain.Commit, to-from+1)
	// Read the last commit first. If the node lacks that commit, the call fails without further requests. Otherwise the
	// read puts the validator set into the cache, and the other commits usually have the same set.
	if err := c.readCommitWithRetry(ctx, endpoint, to, &commits[to-from]); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	heights := make(chan int64)
	var wg sync.WaitGroup
	workers := int64(min(parallelCommits, max(1, parallelSignatures/len(commits[to-from].Votes))))
	if c.isThirdParty(endpoint) {
		workers = 1
	}
	for range min(workers, to-from) {
		wg.Go(func() {
			for height := range heights {
				if err := c.readCommitWithRetry(ctx, endpoint, height, &commits[height-from]); err != nil {
					cancel(err)
					return
				}
			}
		})
	}
feed:
	for height := from; height < to; height++ {
		select {
		case heights <- height:
		case <-ctx.Done():
			break feed
		}
	}
	close(heights)
	wg.Wait()
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	return commits, nil
}

// commitKey identifies a commit as one node has returned it.
type commitKey struct {
	node   chain.Endpoint
	height int64
}

func (c *Client) readCommitWithRetry(ctx context.Context, endpoint chain.Endpoint, height int64, into *chain.Commit) error {
	return c.retryIfThirdParty(ctx, endpoint, ErrFutureHeight, func() error { return c.readCommit(ctx, endpoint, height, into) })
}

// readCommit reads a canonical commit, and verifies its signatures against the validator set.
func (c *Client) readCommit(ctx context.Context, endpoint chain.Endpoint, height int64, into *chain.Commit) error {
	if cached, ok := c.commits.get(commitKey{endpoint, height}); ok {
		*into = cached
		return nil
	}
	header, err := c.querySignedHeader(ctx, endpoint, height)
	if err != nil {
		return err
	}
	// The chain ID was already checked in the node's status. A third-party endpoint is checked again, because a load
	// balancer can send each request to a different node.
	if c.isThirdParty(endpoint) && c.chainID != "" && header.chainID != c.chainID {
		return chain.NewWrongChainError(endpoint, header.chainID, c.chainID)
	}
	// If another node has sent an identical response, the signatures need not be verified again.
	if cached, ok := c.commitsByDigest.get(header.digest); ok {
		*into = cached
		c.commits.put(commitKey{endpoint, height}, cached)
		return nil
	}
	if !header.canonical {
		return fault.New(fault.Transient, "query %s for commit %d: %w: the commit of the latest block is not final",
			endpoint, height, ErrFutureHeight)
	}
	members, err := c.membersForHeader(ctx, endpoint, header)
	if err != nil {
		return err
	}
	if len(members) != len(header.signatures) {
		return fault.New(fault.Chain, "%s %w (commit %d): %d signatures for %d validators",
			endpoint, ErrInvalidResponse, height, len(header.signatures), len(members))
	}
	votes := make(map[string]chain.Vote, len(members))
	for i, commitSig := range header.signatures {
		if commitSig.vote != chain.VoteAbsent && commitSig.address != members[i].Address {
			return fault.New(fault.Chain, "%s %w (commit %d): signature %d is from %s, but the validator at that index is %s",
				endpoint, ErrInvalidResponse, height, i, commitSig.address, members[i].Address)
		}
		votes[members[i].Address] = commitSig.vote
	}
	if address, found := header.findInvalidSignature(members); found {
		return fault.New(fault.Chain, "%s %w (commit %d): the signature of %s is invalid", endpoint, ErrInvalidResponse, height, address)
	}
	*into = chain.Commit{Height: height, Time: header.time, Votes: votes}
	c.commits.put(commitKey{endpoint, height}, *into)
	c.commitsByDigest.put(header.digest, *into)
	return nil
}

// membersForHeader returns the set that signed the header's block.
func (c *Client) membersForHeader(ctx context.Context, endpoint chain.Endpoint, header signedHeader) ([]typedMember, error) {
	if members, ok := c.sets.get(header.validatorsHash); ok {
		return members, nil
	}
	members, err := c.queryMembers(ctx, endpoint, header.height)
	if err != nil {
		return nil, err
	}
	hash, err := hashSet(members)
	if errors.Is(err, errUnhashable) {
		return members, nil
	}
	if hash != header.validatorsHash {
		return nil, fault.New(fault.Chain, "%s %w (validators %d): the set's hash is %s, but the block header has %s",
			endpoint, ErrInvalidResponse, header.height, hash, header.validatorsHash)
	}
	c.sets.put(hash, members)
	return members, nil
}
