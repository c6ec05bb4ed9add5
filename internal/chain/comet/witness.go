package comet

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/sethvargo/go-retry"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

const (
	// witnessRetries and witnessPause, which doubles, delay a request to a witness by 1.75 s at most.
	witnessRetries = 3
	witnessPause   = 250 * time.Millisecond
)

// ErrRateLimited means that a node, or a proxy in front of it, has answered with HTTP status 429.
var ErrRateLimited = errors.New("HTTP status 429")

var _ chain.Steerable = (*Nodes)(nil)

// Witnesses marks endpoints as nodes that others may operate. They get one request for commits at
// a time, are not asked for their peers, and are asked again after a rate limit or when a load
// balancer has chosen a backend that is behind.
func Witnesses(endpoints ...chain.Endpoint) Option {
	return func(c *Client) { c.witnesses = slices.Clone(endpoints) }
}

// Followers marks endpoints as nodes without a validator. A query for any node skips one that is on another chain.
func Followers(endpoints ...chain.Endpoint) Option {
	return func(c *Client) { c.followers = slices.Clone(endpoints) }
}

func (c *Client) isWitness(e chain.Endpoint) bool { return slices.Contains(c.witnesses, e) }

// retrying runs a request, and repeats it if the endpoint is a witness that has failed with cause.
func (c *Client) retrying(ctx context.Context, e chain.Endpoint, cause error, request func() error) error {
	if !c.isWitness(e) {
		return request()
	}
	var last error
	err := retry.Do(ctx, retry.WithMaxRetries(witnessRetries, retry.NewExponential(witnessPause)), func(context.Context) error {
		if last = request(); errors.Is(last, cause) {
			return retry.RetryableError(last)
		}
		return last
	})
	switch {
	case last != nil: // it explains more than the end of the context does
		return last
	case err != nil:
		return context.Cause(ctx)
	}
	return nil
}

// Steer implements chain.Steerable.
func (n *Nodes) Steer(first chain.Endpoint, outdated []chain.Endpoint) {
	if i := slices.Index(n.endpoints, first); i >= 0 {
		n.preferred.Store(int64(i))
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.outdated, n.steered = slices.Clone(outdated), time.Now()
}

func (n *Nodes) isOutdated(e chain.Endpoint) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Contains(n.outdated, e) && time.Since(n.steered) < trustFor
}
