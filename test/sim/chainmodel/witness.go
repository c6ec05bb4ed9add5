package chainmodel

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

// Witness answers a query as a node without a stake does that has the blocks from earliest to height.
func (c *Chain) Witness(earliest, height int64, q Query) Answer {
	d := &Disk{Earliest: earliest, Stored: height, Executed: height}
	if height == c.Upgraded().Height { // it has halted, and its operator has not replaced the binary yet
		d.Executed--
	}
	return c.answer(&Node{Disk: d, Synced: true}, q)
}

// Forked returns an answer as it would be on a fork whose validators all sign.
func (a Answer) Forked() Answer {
	a.Commits = slices.Clone(a.Commits)
	for i := range a.Commits {
		k := &a.Commits[i]
		k.Time, k.Votes = k.Time.Add(time.Millisecond), maps.Clone(k.Votes)
		for address := range k.Votes {
			k.Votes[address] = chain.VoteForBlock
		}
	}
	return a
}

// steeringLasts is how long the product's adapters avoid an outdated node.
const steeringLasts = 30 * time.Second

// steering is the last advice on which nodes to query.
type steering struct {
	mu       sync.Mutex
	first    chain.Endpoint
	outdated []chain.Endpoint
	at       time.Time
}

var _ chain.NodeSelector = (*Adapter)(nil)

// PreferNode implements chain.NodeSelector.
func (s *steering) PreferNode(first chain.Endpoint, outdated []chain.Endpoint) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.first, s.outdated, s.at = first, outdated, time.Now()
}

// steered is an Adapter with its endpoints in the advised order.
type steered struct{ *Adapter }

// Endpoints implements chain.Nodes.
func (s steered) Endpoints() []chain.Endpoint {
	s.mu.Lock()
	defer s.mu.Unlock()
	first := max(0, slices.Index(s.Nodes, s.first))
	return slices.DeleteFunc(slices.Concat(s.Nodes[first:], s.Nodes[:first]), func(e chain.Endpoint) bool {
		return slices.Contains(s.outdated, e) && time.Since(s.at) < steeringLasts
	})
}

// Node implements chain.Nodes.
func (s steered) Node(ctx context.Context, e chain.Endpoint) (chain.Node, error) {
	n, err := s.Adapter.Node(ctx, e)
	if err != nil && slices.Contains(s.Followers, e) {
		err = fault.New(fault.Transient, "%w", err)
	}
	return n, err
}
