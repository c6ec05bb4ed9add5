package comet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sethvargo/go-retry"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

const (
	// trustFor is how long an endpoint's proof of its chain id lasts: an address
	// in a cluster can become another pod's.
	trustFor = 30 * time.Second
	// rounds and roundPause bound how often all endpoints are tried for one
	// question before it counts as unanswered.
	rounds     = 2
	roundPause = 500 * time.Millisecond
)

// Nodes are the nodes of one chain: a question goes to the one that answered
// last, and to the others when it doesn't any more. Each proves its chain id
// before it is believed. It may be used by several goroutines.
type Nodes struct {
	*Client
	// Poll is the pause between two looks for a block or a transaction.
	Poll time.Duration
	// HaltAfter is how long the chain may stand still, at least, before a wait gives up;
	// one that is slow has more time, see chain.HaltDetector.
	HaltAfter time.Duration
	// OnDemand says that the chain makes blocks only when there is a transaction, for
	// nodes that don't tell it themselves.
	OnDemand bool

	endpoints []chain.Endpoint
	preferred atomic.Int64 // index of the endpoint that answered last
	mu        sync.Mutex
	verified  map[chain.Endpoint]time.Time
	outdated  []chain.Endpoint // as of steered
	steered   time.Time
}

// NewNodes returns the nodes of the chain chainID. Nothing is asked of them; the
// error is a fault.Config.
func NewNodes(chainID string, endpoints []chain.Endpoint, still time.Duration, options ...Option) (*Nodes, error) {
	if chainID == "" {
		return nil, fault.New(fault.Config, "no chain ID")
	}
	if len(endpoints) == 0 {
		return nil, fault.New(fault.Config, "no RPC endpoint for chain %s", chainID)
	}
	for _, e := range endpoints {
		if _, err := URL(e); err != nil {
			return nil, err
		}
	}
	client := New(options...)
	client.chainID = chainID
	return &Nodes{
		Client: client, Poll: 200 * time.Millisecond, HaltAfter: still,
		endpoints: slices.Clone(endpoints), verified: map[chain.Endpoint]time.Time{},
	}, nil
}

// ChainID is the chain that all nodes must belong to.
func (n *Nodes) ChainID() string { return n.chainID }

// Endpoints returns the nodes' RPC addresses.
func (n *Nodes) Endpoints() []chain.Endpoint { return slices.Clone(n.endpoints) }

// Node implements chain.Observer.
func (n *Nodes) Node(ctx context.Context, e chain.Endpoint) (chain.Node, error) {
	node, err := n.Client.Node(ctx, e)
	if err != nil {
		return node, err
	}
	return node, n.trust(e, node)
}

// Set implements chain.Observer.
func (n *Nodes) Set(ctx context.Context, e chain.Endpoint, height int64) (chain.Set, error) {
	if err := n.verify(ctx, e, false); err != nil {
		return chain.Set{}, err
	}
	return n.Client.Set(ctx, e, height)
}

// Commits implements chain.Observer.
func (n *Nodes) Commits(ctx context.Context, e chain.Endpoint, from, to int64) ([]chain.Commit, error) {
	if err := n.verify(ctx, e, false); err != nil {
		return nil, err
	}
	return n.Client.Commits(ctx, e, from, to)
}

func (n *Nodes) sameChain(e chain.Endpoint, node chain.Node) error {
	if node.ChainID != n.chainID {
		return chain.OtherID(e, node.ChainID, n.chainID)
	}
	return nil
}

// verify asks an endpoint for its chain id, unless it has told lately. With
// synced it also demands that the node isn't catching up.
func (n *Nodes) verify(ctx context.Context, e chain.Endpoint, synced bool) error {
	n.mu.Lock()
	at, ok := n.verified[e]
	n.mu.Unlock()
	if ok && time.Since(at) < trustFor {
		return nil
	}
	node, err := n.Status(ctx, e)
	if err != nil {
		return err
	}
	if err := n.trust(e, node); err != nil {
		return err
	}
	if synced && catchesUp(node) {
		return fault.New(fault.Transient, "%s is still catching up (height %d)", e, node.Height)
	}
	return nil
}

func catchesUp(node chain.Node) bool { return node.CatchingUp || node.Height == 0 }

// trust checks the chain ID in a node's status, and remembers whether the node is fit for every query.
func (n *Nodes) trust(e chain.Endpoint, node chain.Node) error {
	if err := n.sameChain(e, node); err != nil || catchesUp(node) {
		n.distrust(e)
		return err
	}
	n.mu.Lock()
	n.verified[e] = time.Now()
	n.mu.Unlock()
	return nil
}

func (n *Nodes) distrust(e chain.Endpoint) {
	n.mu.Lock()
	delete(n.verified, e)
	n.mu.Unlock()
}

// Use runs f with the endpoint that answered last, and with the others if it
// doesn't any more. f must be harmless to repeat.
func (n *Nodes) Use(ctx context.Context, f func(ctx context.Context, e chain.Endpoint) error) error {
	backoff := retry.WithMaxRetries(rounds-1, retry.NewConstant(roundPause))
	err := retry.Do(ctx, backoff, func(ctx context.Context) error {
		err := n.round(ctx, f)
		if fault.Is(err, fault.Transient) && ctx.Err() == nil {
			return retry.RetryableError(err)
		}
		return err
	})
	if err != nil && ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		// The cause tells more, for example that the lock was lost.
		return fmt.Errorf("query chain %s: %w", n.chainID, context.Cause(ctx))
	}
	return err
}

// Ask implements chain.Nodes.
func (n *Nodes) Ask(ctx context.Context, f func(e chain.Endpoint, node chain.Node) error) error {
	return n.round(ctx, func(ctx context.Context, e chain.Endpoint) error {
		node, err := n.Status(ctx, e)
		if err != nil {
			return err
		}
		return f(e, node)
	})
}

// round tries each endpoint once.
func (n *Nodes) round(ctx context.Context, f func(ctx context.Context, e chain.Endpoint) error) error {
	var failures []error
	first := int(n.preferred.Load())
	for i := range n.endpoints {
		at := (first + i) % len(n.endpoints)
		e := n.endpoints[at]
		if n.isOutdated(e) {
			failures = append(failures, fault.New(fault.Transient, "%s is behind the chain", e))
			continue
		}
		err := n.verify(ctx, e, true)
		if err == nil {
			err = f(ctx, e)
		} else if slices.Contains(n.followers, e) {
			err = fault.New(fault.Transient, "%w", err)
		}
		switch {
		case err == nil:
			n.preferred.Store(int64(at))
			return nil
		case ctx.Err() != nil || !chain.Retryable(err):
			return err
		}
		if n.isWitness(e) { // a provider's refusal must not end a wait for the network's own node
			err = fault.New(fault.Transient, "%w", err)
		}
		n.distrust(e)
		failures = append(failures, err)
	}
	return chain.NoAnswer(n.chainID, failures)
}

// WaitTimings implements chain.Nodes.
func (n *Nodes) WaitTimings() (poll, haltAfter time.Duration) { return n.Poll, n.HaltAfter }

// Phase implements chain.Phased. Where nodes don't tell, the option counts.
func (n *Nodes) Phase(ctx context.Context, e chain.Endpoint) (chain.Phase, error) {
	p, err := n.Client.Phase(ctx, e)
	if err != nil && n.OnDemand {
		return chain.Idle, nil
	}
	return p, err
}

// AwaitBlock is chain.AwaitBlock of these nodes.
func (n *Nodes) AwaitBlock(ctx context.Context, blocks int64, done func(ctx context.Context, e chain.Endpoint) (bool, error)) error {
	return chain.AwaitBlock(ctx, n, blocks, done)
}

// Broadcast gives a transaction to a node, for a chain.Delivery. refusal is the error for an
// application that says no, or nil if that means that the node has the transaction.
func (n *Nodes) Broadcast(ctx context.Context, e chain.Endpoint, tx []byte, refusal func(CheckResult) error) (maybe bool, err error) {
	r, err := n.BroadcastTxSync(ctx, e, tx)
	switch {
	case errors.Is(err, ErrInCache):
		return true, nil
	case err != nil:
		return !chain.Unsent(err), err
	case r.Code == 0:
		return true, nil
	}
	return false, refusal(r)
}

// FindTx returns the result of a transaction from a block up to height, or nil.
// scanned is how far a search block by block got, for nodes without an index. If
// a block holds the transaction and no node has kept what came of it, the result
// is Unknown: the state must say whether it had its effect.
func (n *Nodes) FindTx(ctx context.Context, e chain.Endpoint, hash string, scanned *int64, height int64) (*TxResult, error) {
	result, err := n.Tx(ctx, e, hash)
	switch {
	case err == nil:
		return &result, nil
	case errors.Is(err, ErrNoTx):
		return nil, nil
	case !errors.Is(err, ErrNoIndex):
		return nil, err
	}
	for h := *scanned + 1; h <= height; h++ {
		i, err := n.Index(ctx, e, h, hash)
		if err != nil {
			return nil, err
		}
		if i >= 0 {
			return n.outcome(ctx, e, h, i, hash, h == height)
		}
		*scanned = h
	}
	return nil, nil
}

// outcome returns the result of the transaction at a place of a block: from the node that
// found it, or from another one if that keeps no results. fresh is a block whose results
// may not be stored yet.
func (n *Nodes) outcome(ctx context.Context, e chain.Endpoint, height int64, index int, hash string, fresh bool) (*TxResult, error) {
	result, err := n.Outcome(ctx, e, height, index)
	if errors.Is(err, ErrNoTx) || fresh && errors.Is(err, ErrPruned) {
		return nil, fault.New(fault.Transient, "%s has no results for block %d yet", e, height)
	}
	for _, other := range n.endpoints {
		if !errors.Is(err, ErrNoResults) {
			break
		}
		if other == e || n.verify(ctx, other, true) != nil {
			continue
		}
		if r, failed := n.Outcome(ctx, other, height, index); failed == nil {
			result, err = r, nil
		} else if r, failed := n.Tx(ctx, other, hash); failed == nil {
			result, err = r, nil
		}
	}
	if errors.Is(err, ErrNoResults) {
		return &TxResult{Hash: hash, Height: height, Unknown: true}, nil
	}
	if err != nil {
		return nil, err
	}
	result.Hash = hash
	return &result, nil
}
