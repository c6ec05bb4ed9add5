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

	"github.com/rollcall-dev/rollcall/internal/backoff"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
)

const (
	// verificationLifetime is how long a check of an endpoint's chain ID stays valid. The check expires because
	// Kubernetes can assign an address to another pod. A node also stays marked as outdated for this long; see
	// PreferNode.
	verificationLifetime = 30 * time.Second
	// TryEndpoints tries all endpoints maxRounds times, with roundPause in between, before it fails.
	maxRounds  = 2
	roundPause = 500 * time.Millisecond
)

// Nodes is a client for all nodes of one chain. A query goes to the node that responded last, and
// fails over to the others. Each node's chain ID is verified before its responses are used.
// Nodes is safe for concurrent use.
type Nodes struct {
	*Client
	// PollInterval is the poll interval of a wait for a block or a transaction.
	PollInterval time.Duration
	// HaltAfter is the minimum time without a block after which a wait fails. A slow chain gets
	// more time; see chain.HaltDetector.
	HaltAfter time.Duration
	// BlocksOnDemand is true if the chain produces blocks only for transactions (create_empty_blocks = false).
	// Phase relies on it when a node does not report its consensus state.
	BlocksOnDemand bool

	endpoints     []chain.Endpoint
	preferred     atomic.Int64 // index of the endpoint that responded last
	mu            sync.Mutex
	verifiedAt    map[chain.Endpoint]time.Time // when each endpoint's chain ID was verified
	outdated      []chain.Endpoint             // nodes that a caller of PreferNode has reported as behind the chain
	outdatedSince time.Time                    // when PreferNode was last called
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
	for _, endpoint := range endpoints {
		if _, err := ParseEndpoint(endpoint); err != nil {
			return nil, err
		}
	}
	client := New(options...)
	client.chainID = chainID
	return &Nodes{
		Client: client, PollInterval: 200 * time.Millisecond, HaltAfter: haltAfter,
		endpoints: slices.Clone(endpoints), verifiedAt: map[chain.Endpoint]time.Time{},
	}, nil
}

// ChainID is the chain that all nodes must belong to.
func (n *Nodes) ChainID() string { return n.chainID }

// Endpoints returns the nodes' RPC addresses.
func (n *Nodes) Endpoints() []chain.Endpoint { return slices.Clone(n.endpoints) }

// Node implements chain.Observer.
func (n *Nodes) Node(ctx context.Context, endpoint chain.Endpoint) (chain.Node, error) {
	node, err := n.Client.Node(ctx, endpoint)
	if err != nil {
		return node, err
	}
	return node, n.checkStatus(endpoint, node)
}

// Set implements chain.Observer.
func (n *Nodes) Set(ctx context.Context, endpoint chain.Endpoint, height int64) (chain.Set, error) {
	const requireSynced = false
	if err := n.verifyChainID(ctx, endpoint, requireSynced); err != nil {
		return chain.Set{}, err
	}
	return n.Client.Set(ctx, endpoint, height)
}

// Commits implements chain.Observer.
func (n *Nodes) Commits(ctx context.Context, endpoint chain.Endpoint, from, to int64) ([]chain.Commit, error) {
	const requireSynced = false
	if err := n.verifyChainID(ctx, endpoint, requireSynced); err != nil {
		return nil, err
	}
	return n.Client.Commits(ctx, endpoint, from, to)
}

func (n *Nodes) checkChainID(endpoint chain.Endpoint, node chain.Node) error {
	if node.ChainID != n.chainID {
		return chain.NewWrongChainError(endpoint, node.ChainID, n.chainID)
	}
	return nil
}

// verifyChainID checks an endpoint's chain ID, unless a recent check is still valid. With requireSynced, it also
// returns an error if the node is catching up.
func (n *Nodes) verifyChainID(ctx context.Context, endpoint chain.Endpoint, requireSynced bool) error {
	n.mu.Lock()
	verifiedAt, wasVerified := n.verifiedAt[endpoint]
	n.mu.Unlock()
	if wasVerified && time.Since(verifiedAt) < verificationLifetime {
		return nil
	}
	node, err := n.Status(ctx, endpoint)
	if err != nil {
		return err
	}
	if err := n.checkStatus(endpoint, node); err != nil {
		return err
	}
	if requireSynced && isCatchingUp(node) {
		return fault.New(fault.Transient, "%s is still catching up (height %d)", endpoint, node.Height)
	}
	return nil
}

func isCatchingUp(node chain.Node) bool { return node.CatchingUp || node.Height == 0 }

// checkStatus checks the chain ID in a node's status. It caches a successful check only if the node is synced, so that
// verifyChainID keeps querying a node that is catching up.
func (n *Nodes) checkStatus(endpoint chain.Endpoint, node chain.Node) error {
	if err := n.checkChainID(endpoint, node); err != nil || isCatchingUp(node) {
		n.clearVerified(endpoint)
		return err
	}
	n.mu.Lock()
	n.verifiedAt[endpoint] = time.Now()
	n.mu.Unlock()
	return nil
}

func (n *Nodes) clearVerified(endpoint chain.Endpoint) {
	n.mu.Lock()
	delete(n.verifiedAt, endpoint)
	n.mu.Unlock()
}

// TryEndpoints calls query with the endpoint that responded last. After a retryable error it tries the other
// endpoints. query must be safe to repeat.
func (n *Nodes) TryEndpoints(ctx context.Context, query func(ctx context.Context, endpoint chain.Endpoint) error) error {
	waits := retry.WithMaxRetries(maxRounds-1, retry.NewConstant(roundPause))
	err := backoff.Retry(ctx, waits, func(ctx context.Context) error {
		err := n.tryEach(ctx, query)
		if fault.HasCode(err, fault.Transient) && ctx.Err() == nil {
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

// TryNodes implements chain.Nodes.
func (n *Nodes) TryNodes(ctx context.Context, query func(endpoint chain.Endpoint, node chain.Node) error) error {
	return n.tryEach(ctx, func(ctx context.Context, endpoint chain.Endpoint) error {
		node, err := n.Status(ctx, endpoint)
		if err != nil {
			return err
		}
		return query(endpoint, node)
	})
}

// tryEach tries each endpoint once, starting with the preferred endpoint, until query succeeds.
func (n *Nodes) tryEach(ctx context.Context, query func(ctx context.Context, endpoint chain.Endpoint) error) error {
	var failures []error
	first := int(n.preferred.Load())
	for i := range n.endpoints {
		index := (first + i) % len(n.endpoints)
		endpoint := n.endpoints[index]
		if n.isOutdated(endpoint) {
			failures = append(failures, fault.New(fault.Transient, "%s is behind the chain", endpoint))
			continue
		}
		const requireSynced = true
		err := n.verifyChainID(ctx, endpoint, requireSynced)
		if err == nil {
			err = query(ctx, endpoint)
		} else if slices.Contains(n.nonValidatorNodes, endpoint) {
			// A wrong chain ID normally ends the query. For a node that is not a validator, such as a sentry, the error
			// is made transient, so that the next node is tried.
			err = fault.New(fault.Transient, "%w", err)
		}
		switch {
		case err == nil:
			n.preferred.Store(int64(index))
			return nil
		case ctx.Err() != nil || !chain.IsRetryable(err):
			return err
		}
		// Any failure of a third-party node counts as transient. Otherwise it would make the combined error permanent,
		// and the caller would stop waiting for the user's own nodes to come back.
		if n.isThirdParty(endpoint) {
			err = fault.New(fault.Transient, "%w", err)
		}
		n.clearVerified(endpoint)
		failures = append(failures, err)
	}
	return chain.AllNodesFailedError(n.chainID, failures)
}

// WaitTimings implements chain.Nodes.
func (n *Nodes) WaitTimings() (poll, haltAfter time.Duration) { return n.PollInterval, n.HaltAfter }

// Phase implements chain.PhaseReporter. If the query fails and BlocksOnDemand is set, the chain counts as idle.
func (n *Nodes) Phase(ctx context.Context, endpoint chain.Endpoint) (chain.ConsensusPhase, error) {
	phase, err := n.Client.Phase(ctx, endpoint)
	if err != nil && n.BlocksOnDemand {
		return chain.PhaseIdle, nil
	}
	return phase, err
}

// AwaitBlock calls chain.AwaitBlock with these nodes.
func (n *Nodes) AwaitBlock(ctx context.Context, blocks int64, isDone func(ctx context.Context, endpoint chain.Endpoint) (bool, error)) error {
	return chain.AwaitBlock(ctx, n, blocks, isDone)
}

// Broadcast sends a transaction to a node. A nil error means that the node has the transaction. With an error,
// mayHaveSent reports that the node might have received it nevertheless.
//
// toError converts a CheckTx result with a nonzero code to an error. toError returns nil if the code means that the
// node already has the transaction.
func (n *Nodes) Broadcast(
	ctx context.Context, endpoint chain.Endpoint, tx []byte, toError func(CheckTxResult) error,
) (mayHaveSent bool, err error) {
	result, err := n.BroadcastTxSync(ctx, endpoint, tx)
	switch {
	case errors.Is(err, ErrInCache):
		return true, nil
	case err != nil:
		return !chain.IsDialError(err), err
	case result.Code == 0:
		return true, nil
	}
	return false, toError(result)
}

// FindTx returns a transaction's result, or nil if no block up to height includes the transaction.
//
// On a node without a transaction index, FindTx scans the blocks after *scannedHeight, and advances *scannedHeight. If
// a block includes the transaction but no node has stored its result, TxResult.Unknown is set. The caller must then
// read the chain's state to learn whether the transaction succeeded.
func (n *Nodes) FindTx(ctx context.Context, endpoint chain.Endpoint, hash string, scannedHeight *int64, height int64) (*TxResult, error) {
	result, err := n.Tx(ctx, endpoint, hash)
	switch {
	case err == nil:
		return &result, nil
	case errors.Is(err, ErrNoTx):
		return nil, nil
	case !errors.Is(err, ErrNoIndex):
		return nil, err
	}
	for blockHeight := *scannedHeight + 1; blockHeight <= height; blockHeight++ {
		txIndex, err := n.TxIndexInBlock(ctx, endpoint, blockHeight, hash)
		if err != nil {
			return nil, err
		}
		if txIndex >= 0 {
			return n.resultAt(ctx, endpoint, blockHeight, txIndex, hash, blockHeight == height)
		}
		*scannedHeight = blockHeight
	}
	return nil, nil
}

// resultAt returns the result of the transaction at an index of a block. It queries the node at endpoint, and the
// other nodes if that node discards results. isLatestBlock is true if height is the latest block of the node at
// endpoint, whose results might not be stored yet.
func (n *Nodes) resultAt(ctx context.Context, endpoint chain.Endpoint, height int64, index int, hash string, isLatestBlock bool) (*TxResult, error) {
	result, err := n.TxResultInBlock(ctx, endpoint, height, index)
	if errors.Is(err, ErrNoTx) || isLatestBlock && errors.Is(err, ErrPruned) {
		return nil, fault.New(fault.Transient, "%s has no results for block %d yet", endpoint, height)
	}
	for _, other := range n.endpoints {
		if !errors.Is(err, ErrNoResults) {
			break
		}
		const requireSynced = true
		if other == endpoint || n.verifyChainID(ctx, other, requireSynced) != nil {
			continue
		}
		if otherResult, otherErr := n.TxResultInBlock(ctx, other, height, index); otherErr == nil {
			result, err = otherResult, nil
		} else if otherResult, otherErr := n.Tx(ctx, other, hash); otherErr == nil {
			result, err = otherResult, nil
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
