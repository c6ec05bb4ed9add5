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
	// verifiedFor is how long a check of an endpoint's chain ID stays valid. It expires because
	// Kubernetes can assign an address to another pod.
	verifiedFor = 30 * time.Second
	// Use tries all endpoints this many times, with a pause in between, before it fails.
	rounds     = 2
	roundPause = 500 * time.Millisecond
)

// Nodes is a client for all nodes of one chain. A query goes to the node that responded last, and
// fails over to the others. Each node's chain ID is verified before its responses are used.
// Nodes is safe for concurrent use.
type Nodes struct {
	*Client
	// Poll is the poll interval of a wait for a block or a transaction.
	Poll time.Duration
	// HaltAfter is the minimum time without a block after which a wait fails. A slow chain gets
	// more time; see chain.HaltDetector.
	HaltAfter time.Duration
	// OnDemand is true if the chain produces blocks only for transactions (create_empty_blocks = false).
	// Phase relies on it when a node does not report its consensus state.
	OnDemand bool

	endpoints []chain.Endpoint
	preferred atomic.Int64 // index of the endpoint that responded last
	mu        sync.Mutex
	verified  map[chain.Endpoint]time.Time // when each endpoint's chain ID was verified
	outdated  []chain.Endpoint             // nodes that Steer has reported as behind the chain
	steeredAt time.Time                    // time of that call
}

// NewNodes returns a client for the nodes of the chain chainID. It sends no request. Any error
// is a fault.Config.
func NewNodes(chainID string, endpoints []chain.Endpoint, haltAfter time.Duration, options ...Option) (*Nodes, error) {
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
		Client: client, Poll: 200 * time.Millisecond, HaltAfter: haltAfter,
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
	return node, n.checkStatus(e, node)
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

func (n *Nodes) checkChainID(e chain.Endpoint, node chain.Node) error {
	if node.ChainID != n.chainID {
		return chain.OtherID(e, node.ChainID, n.chainID)
	}
	return nil
}

// verify checks an endpoint's chain ID, unless a recent check is still valid. With requireSynced,
// a node that is catching up is an error.
func (n *Nodes) verify(ctx context.Context, e chain.Endpoint, requireSynced bool) error {
	n.mu.Lock()
	at, ok := n.verified[e]
	n.mu.Unlock()
	if ok && time.Since(at) < verifiedFor {
		return nil
	}
	node, err := n.Status(ctx, e)
	if err != nil {
		return err
	}
	if err := n.checkStatus(e, node); err != nil {
		return err
	}
	if requireSynced && isCatchingUp(node) {
		return fault.New(fault.Transient, "%s is still catching up (height %d)", e, node.Height)
	}
	return nil
}

func isCatchingUp(node chain.Node) bool { return node.CatchingUp || node.Height == 0 }

// checkStatus checks the chain ID in a node's status. It marks the node as verified only if the node is also synced.
func (n *Nodes) checkStatus(e chain.Endpoint, node chain.Node) error {
	if err := n.checkChainID(e, node); err != nil || isCatchingUp(node) {
		n.clearVerified(e)
		return err
	}
	n.mu.Lock()
	n.verified[e] = time.Now()
	n.mu.Unlock()
	return nil
}

func (n *Nodes) clearVerified(e chain.Endpoint) {
	n.mu.Lock()
	delete(n.verified, e)
	n.mu.Unlock()
}

// Use calls f with the endpoint that responded last. After a chain.Retryable error it tries the
// other endpoints. f must be safe to repeat.
func (n *Nodes) Use(ctx context.Context, f func(ctx context.Context, e chain.Endpoint) error) error {
	backoff := retry.WithMaxRetries(rounds-1, retry.NewConstant(roundPause))
	err := retry.Do(ctx, backoff, func(ctx context.Context) error {
		err := n.tryEach(ctx, f)
		if fault.Is(err, fault.Transient) && ctx.Err() == nil {
			return retry.RetryableError(err)
		}
		return err
	})
	if err != nil && ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		// The context's cause is more specific, for example that the lock was lost.
		return fmt.Errorf("query chain %s: %w", n.chainID, context.Cause(ctx))
	}
	return err
}

// Ask implements chain.Nodes.
func (n *Nodes) Ask(ctx context.Context, f func(e chain.Endpoint, node chain.Node) error) error {
	return n.tryEach(ctx, func(ctx context.Context, e chain.Endpoint) error {
		node, err := n.Status(ctx, e)
		if err != nil {
			return err
		}
		return f(e, node)
	})
}

// tryEach tries each endpoint once, starting with the preferred one, until f succeeds.
func (n *Nodes) tryEach(ctx context.Context, f func(ctx context.Context, e chain.Endpoint) error) error {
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
			// A follower that fails verification, even with another chain ID, is only skipped.
			err = fault.New(fault.Transient, "%w", err)
		}
		switch {
		case err == nil:
			n.preferred.Store(int64(at))
			return nil
		case ctx.Err() != nil || !chain.Retryable(err):
			return err
		}
		if n.isWitness(e) { // a third party's rejection must not end a wait for the network's own nodes
			err = fault.New(fault.Transient, "%w", err)
		}
		n.clearVerified(e)
		failures = append(failures, err)
	}
	return chain.NoAnswer(n.chainID, failures)
}

// WaitTimings implements chain.Nodes.
func (n *Nodes) WaitTimings() (poll, haltAfter time.Duration) { return n.Poll, n.HaltAfter }

// Phase implements chain.Phased. If the query fails and OnDemand is set, the chain counts as idle.
func (n *Nodes) Phase(ctx context.Context, e chain.Endpoint) (chain.Phase, error) {
	p, err := n.Client.Phase(ctx, e)
	if err != nil && n.OnDemand {
		return chain.Idle, nil
	}
	return p, err
}

// AwaitBlock calls chain.AwaitBlock with these nodes.
func (n *Nodes) AwaitBlock(ctx context.Context, blocks int64, done func(ctx context.Context, e chain.Endpoint) (bool, error)) error {
	return chain.AwaitBlock(ctx, n, blocks, done)
}

// Broadcast sends a transaction to a node, with the contract of chain.Delivery.Broadcast. rejection converts
// a CheckTx result with a nonzero code to an error. It returns nil if the code means that the node already
// has the transaction.
func (n *Nodes) Broadcast(
	ctx context.Context, e chain.Endpoint, tx []byte, rejection func(CheckResult) error,
) (mayHaveSent bool, err error) {
	r, err := n.BroadcastTxSync(ctx, e, tx)
	switch {
	case errors.Is(err, ErrInCache):
		return true, nil
	case err != nil:
		return !chain.Unsent(err), err
	case r.Code == 0:
		return true, nil
	}
	return false, rejection(r)
}

// FindTx returns a transaction's result, or nil if no block up to height includes the transaction.
//
// On a node without a transaction index, FindTx scans the blocks after *scanned, and advances *scanned.
// If a block includes the transaction but no node has stored its result, TxResult.Unknown is set. The
// caller must then read the chain's state to learn whether the transaction succeeded.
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
			return n.resultAt(ctx, e, h, i, hash, h == height)
		}
		*scanned = h
	}
	return nil, nil
}

// resultAt returns the result of the transaction at an index of a block. It queries the node e, and the
// other nodes if e discards results. latest is true for e's latest block, whose results may not be stored yet.
func (n *Nodes) resultAt(ctx context.Context, e chain.Endpoint, height int64, index int, hash string, latest bool) (*TxResult, error) {
	result, err := n.Outcome(ctx, e, height, index)
	if errors.Is(err, ErrNoTx) || latest && errors.Is(err, ErrPruned) {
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
