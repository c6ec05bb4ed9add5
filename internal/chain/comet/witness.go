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
	// The pause between retries starts at witnessPause and doubles, so a request is delayed by at most 1.75 s.
	witnessRetries = 3
	witnessPause   = 250 * time.Millisecond
)

// ErrRateLimited means that a node, or a proxy in front of it, has answered with HTTP status 429.
var ErrRateLimited = errors.New("HTTP status 429")

var _ chain.Steerable = (*Nodes)(nil)

// Witnesses marks endpoints as witnesses: nodes that a third party, such as an RPC provider, may operate.
// The client requests their commits one at a time, and does not query their peers. It retries a request
// after a rate limit, and when a load balancer has chosen a backend that is behind.
func Witnesses(endpoints ...chain.Endpoint) Option {
	return func(c *Client) { c.witnesses = slices.Clone(endpoints) }
}

// Followers marks endpoints as followers: the network's own full nodes without a validator.
// Nodes.Use skips a follower that is on another chain, instead of failing.
func Followers(endpoints ...chain.Endpoint) Option {
	return func(c *Client) { c.followers = slices.Clone(endpoints) }
}

func (c *Client) isWitness(e chain.Endpoint) bool { return slices.Contains(c.witnesses, e) }

// retryIfWitness runs a request, and repeats it if the endpoint is a witness that has failed with cause.
func (c *Client) retryIfWitness(ctx context.Context, e chain.Endpoint, cause error, request func() error) error {
	if !c.isWitness(e) {
		return request()
	}
	var last error
	err := retry.Do(ctx, retry.WithMaxRetries(witnessRetries, retry.NewExponential(witnessPause)), func(context.Context) error {
		last = request()
		if errors.Is(last, cause) {
			return retry.RetryableError(last)
		}
		return last
	})
	switch {
	case last != nil: // more specific than the context's error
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
	n.outdated, n.steeredAt = slices.Clone(outdated), time.Now()
}

func (n *Nodes) isOutdated(e chain.Endpoint) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Contains(n.outdated, e) && time.Since(n.steeredAt) < verifiedFor
}
