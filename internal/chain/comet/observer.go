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

const (
	// perPage is CometBFT's maximum page size.
	perPage = 100
	// parallelCommits is the maximum number of concurrent requests for commits.
	parallelCommits = 8
	// parallelSignatures limits the signatures in those requests, which lowers the concurrency for a large set.
	// A commit takes about 1 KiB of memory for each signature until it is verified.
	parallelSignatures = 2000
	// maxCommits limits the range of one call of Commits, which is meant for recent blocks.
	maxCommits = 10000
)

var (
	_ chain.Observer = (*Client)(nil)
	_ chain.Phased   = (*Client)(nil)
)

// Status returns a node's status. Unlike Node, it omits the peers, and so needs only one request.
func (c *Client) Status(ctx context.Context, e chain.Endpoint) (n chain.Node, err error) {
	err = c.call(ctx, e, "status", nil, func(raw []byte) error {
		n, err = parseStatus(raw)
		return err
	})
	return n, err
}

// Node implements chain.Observer.
func (c *Client) Node(ctx context.Context, e chain.Endpoint) (chain.Node, error) {
	if c.isWitness(e) { // third-party RPC providers often block net_info
		return c.Status(ctx, e)
	}
	var (
		peers    int
		peersErr error
		links    *chain.Links
		done     = make(chan struct{})
	)
	go func() {
		defer close(done)
		peersErr = c.call(ctx, e, "net_info", nil, func(raw []byte) (err error) {
			if list, err := parsePeers(raw); err == nil {
				peers, links = len(list), &chain.Links{Peers: list}
				return nil
			}
			peers, err = parseNetInfo(raw)
			return err
		})
	}()
	n, err := c.Status(ctx, e)
	<-done
	if err == nil {
		err = peersErr
	}
	n.Peers, n.Links = peers, links
	if links != nil {
		links.Head = n.Head()
		links.ID = n.NodeID
	}
	return n, err
}

// Phase implements chain.Phased.
func (c *Client) Phase(ctx context.Context, e chain.Endpoint) (p chain.Phase, err error) {
	err = c.call(ctx, e, "consensus_state", nil, func(raw []byte) error {
		p, err = parsePhase(raw)
		return err
	})
	return p, err
}

// Set implements chain.Observer. A node also has the set of the block after its latest block.
// For a later height, the error is ErrFutureHeight.
func (c *Client) Set(ctx context.Context, e chain.Endpoint, height int64) (chain.Set, error) {
	if height == 0 {
		n, err := c.Status(ctx, e)
		if err != nil {
			return chain.Set{}, err
		}
		height = n.Height
		if height == 0 {
			return chain.Set{}, fault.New(fault.Transient, "query %s for the validator set: the node has no block yet", e)
		}
	}
	var members []member
	err := c.retryIfWitness(ctx, e, ErrFutureHeight, func() (err error) {
		members, err = c.members(ctx, e, height)
		return err
	})
	if err != nil {
		return chain.Set{}, err
	}
	return toSet(height, members), nil
}

func toSet(height int64, members []member) chain.Set {
	s := chain.Set{Height: height, Members: make([]chain.Member, len(members))}
	for i, m := range members {
		s.Members[i] = m.Member
	}
	return s
}

func (c *Client) members(ctx context.Context, e chain.Endpoint, height int64) ([]member, error) {
	var all []member
	seen := map[string]bool{}
	for n := 1; ; n++ {
		var p page
		err := c.call(ctx, e, "validators", map[string]any{
			"height": fmt.Sprint(height), "page": fmt.Sprint(n), "per_page": fmt.Sprint(perPage),
		}, func(raw []byte) (err error) {
			if p, err = parseValidators(raw); err != nil {
				return err
			}
			if p.height != height {
				return fmt.Errorf("requested height %d, got %d", height, p.height)
			}
			if len(all)+len(p.members) > p.total {
				return fmt.Errorf("got %d validators, but the total is %d", len(all)+len(p.members), p.total)
			}
			for _, m := range p.members {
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
		all = append(all, p.members...)
		if len(all) == p.total {
			break
		}
	}
	var power int64
	for _, m := range all {
		// Both are at most 2^60, so the sum can't overflow before the check.
		power += m.Power
		if power > maxPower {
			return nil, fault.New(fault.Chain, "%s %w (validators): more voting power than the protocol allows", e, ErrInvalidResponse)
		}
	}
	return all, nil
}

func (c *Client) commit(ctx context.Context, e chain.Endpoint, height int64) (h signedHeader, err error) {
	err = c.call(ctx, e, "commit", map[string]any{"height": fmt.Sprint(height)}, func(raw []byte) error {
		if h, err = parseCommit(raw); err != nil {
			return err
		}
		h.digest = sha256.Sum256(raw)
		if h.height != height {
			return fmt.Errorf("requested height %d, got %d", height, h.height)
		}
		return nil
	})
	return h, err
}

// Commits implements chain.Observer. The node's latest height also gives ErrFutureHeight, because
// its commit is not canonical yet.
func (c *Client) Commits(ctx context.Context, e chain.Endpoint, from, to int64) ([]chain.Commit, error) {
	if from < 1 || to < from || to-from >= maxCommits {
		return nil, fmt.Errorf("query %s for commits: invalid height range %d to %d", e, from, to)
	}
	out := make([]chain.Commit, to-from+1)
	// Read the last commit first. If it is missing, no other request is needed. Otherwise it caches
	// its validator set, which the other commits usually share.
	if err := c.commitInto(ctx, e, to, &out[to-from]); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	heights := make(chan int64)
	var wg sync.WaitGroup
	workers := int64(min(parallelCommits, max(1, parallelSignatures/len(out[to-from].Votes))))
	if c.isWitness(e) {
		workers = 1
	}
	for range min(workers, to-from) {
		wg.Go(func() {
			for h := range heights {
				if err := c.commitInto(ctx, e, h, &out[h-from]); err != nil {
					cancel(err)
					return
				}
			}
		})
	}
feed:
	for h := from; h < to; h++ {
		select {
		case heights <- h:
		case <-ctx.Done():
			break feed
		}
	}
	close(heights)
	wg.Wait()
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	return out, nil
}

// commitKey identifies a commit as one node has returned it.
type commitKey struct {
	node   chain.Endpoint
	height int64
}

func (c *Client) commitInto(ctx context.Context, e chain.Endpoint, height int64, into *chain.Commit) error {
	return c.retryIfWitness(ctx, e, ErrFutureHeight, func() error { return c.readCommit(ctx, e, height, into) })
}

// readCommit reads a canonical commit, and verifies its signatures against the validator set.
func (c *Client) readCommit(ctx context.Context, e chain.Endpoint, height int64, into *chain.Commit) error {
	if cached, ok := c.commits.get(commitKey{e, height}); ok {
		*into = cached
		return nil
	}
	h, err := c.commit(ctx, e, height)
	if err != nil {
		return err
	}
	// Behind a load balancer, the status may have come from another node.
	if c.isWitness(e) && c.chainID != "" && h.chainID != c.chainID {
		return chain.OtherID(e, h.chainID, c.chainID)
	}
	// An identical response from another node is already verified.
	if cached, ok := c.commitsByDigest.get(h.digest); ok {
		*into = cached
		c.commits.put(commitKey{e, height}, cached)
		return nil
	}
	if !h.canonical {
		return fault.New(fault.Transient, "query %s for commit %d: %w: the commit of the latest block is not final",
			e, height, ErrFutureHeight)
	}
	members, err := c.membersFor(ctx, e, h)
	if err != nil {
		return err
	}
	if len(members) != len(h.signatures) {
		return fault.New(fault.Chain, "%s %w (commit %d): %d signatures for %d validators",
			e, ErrInvalidResponse, height, len(h.signatures), len(members))
	}
	votes := make(map[string]chain.Vote, len(members))
	for i, s := range h.signatures {
		if s.vote != chain.Absent && s.address != members[i].Address {
			return fault.New(fault.Chain, "%s %w (commit %d): signature %d is from %s, but the validator at that index is %s",
				e, ErrInvalidResponse, height, i, s.address, members[i].Address)
		}
		votes[members[i].Address] = s.vote
	}
	if address, found := h.invalidSignature(members); found {
		return fault.New(fault.Chain, "%s %w (commit %d): the signature of %s is invalid", e, ErrInvalidResponse, height, address)
	}
	*into = chain.Commit{Height: height, Time: h.time, Votes: votes}
	c.commits.put(commitKey{e, height}, *into)
	c.commitsByDigest.put(h.digest, *into)
	return nil
}

// membersFor returns the set that signed the header's block.
func (c *Client) membersFor(ctx context.Context, e chain.Endpoint, h signedHeader) ([]member, error) {
	if m, ok := c.sets.get(h.validatorsHash); ok {
		return m, nil
	}
	m, err := c.members(ctx, e, h.height)
	if err != nil {
		return nil, err
	}
	hash, err := hashSet(m)
	if errors.Is(err, errUnhashable) {
		return m, nil
	}
	if hash != h.validatorsHash {
		return nil, fault.New(fault.Chain, "%s %w (validators %d): the set's hash is %s, but the block header has %s",
			e, ErrInvalidResponse, h.height, hash, h.validatorsHash)
	}
	c.sets.put(hash, m)
	return m, nil
}
