package comet

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/sethvargo/go-retry"

	"github.com/rollcall-dev/rollcall/internal/backoff"
	"github.com/rollcall-dev/rollcall/internal/chain"
)

// This file handles three kinds of nodes that need special treatment:
//   - nodes that a third party, such as an RPC provider, might operate;
//   - the user's own nodes that are not validators, such as sentries;
//   - outdated nodes, which a caller has found to be behind the chain.

const (
	// The pause between retries starts at thirdPartyRetryPause and doubles, so a request is delayed by at most 1.75 s.
	thirdPartyRetries    = 3
	thirdPartyRetryPause = 250 * time.Millisecond
)

// ErrRateLimited means that a node, or a proxy in front of it, has answered with HTTP status 429.
var ErrRateLimited = errors.New("HTTP status 429")

var _ chain.NodeSelector = (*Nodes)(nil)

// WithThirdPartyNodes marks endpoints as nodes that a third party might operate. The client requests their commits one at a
// time, and does not query their peers. It retries a request after a rate limit, and when a load balancer has chosen a
// backend that is behind.
func WithThirdPartyNodes(endpoints ...chain.Endpoint) Option {
	return func(c *Client) { c.thirdPartyNodes = slices.Clone(endpoints) }
}

// WithNonValidatorNodes marks endpoints as the user's own full nodes that are not validators. Nodes.TryEndpoints skips such a
// node if it is on another chain, instead of failing.
func WithNonValidatorNodes(endpoints ...chain.Endpoint) Option {
	return func(c *Client) { c.nonValidatorNodes = slices.Clone(endpoints) }
}

func (c *Client) isThirdParty(endpoint chain.Endpoint) bool {
	return slices.Contains(c.thirdPartyNodes, endpoint)
}

// retryIfThirdParty runs a request. If the endpoint is a third-party node and the error matches retryOn, it repeats
// the request.
func (c *Client) retryIfThirdParty(ctx context.Context, endpoint chain.Endpoint, retryOn error, request func() error) error {
	if !c.isThirdParty(endpoint) {
		return request()
	}
	var lastErr error
	err := backoff.Retry(ctx, retry.WithMaxRetries(thirdPartyRetries, retry.NewExponential(thirdPartyRetryPause)), func(context.Context) error {
		lastErr = request()
		if errors.Is(lastErr, retryOn) {
			return retry.RetryableError(lastErr)
		}
		return lastErr
	})
	switch {
	case lastErr != nil: // more specific than the context's error
		return lastErr
	case err != nil:
		return context.Cause(ctx)
	}
	return nil
}

// PreferNode implements chain.NodeSelector.
func (n *Nodes) PreferNode(preferred chain.Endpoint, outdated []chain.Endpoint) {
	if i := slices.Index(n.endpoints, preferred); i >= 0 {
		n.preferred.Store(int64(i))
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.outdated, n.outdatedSince = slices.Clone(outdated), time.Now()
}

func (n *Nodes) isOutdated(endpoint chain.Endpoint) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Contains(n.outdated, endpoint) && time.Since(n.outdatedSince) < verificationLifetime
}
