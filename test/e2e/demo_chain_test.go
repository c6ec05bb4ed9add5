//go:build e2e

package e2e

import (
	"context"
	"errors"
	"slices"
	"sort"
	"sync"
	"testing"
	"time"

	"github.com/decred/dcrd/bech32"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/chainview"
	"github.com/rollcall-dev/rollcall/test/observe"
)

// chain is the demo's chain as one node tells it. What takes a test fails it without an answer.
type chain struct{ chainview.Node }

func (d *demo) chain() chain { return d.chainAt(d.first) }

func (d *demo) chainAt(pod string) chain {
	return chain{chainview.InPod(d.kube.CoreV1().Pods(namespace), pod)}
}

func (c chain) heightNow(t *testing.T) int64 {
	t.Helper()
	h, err := c.Height(request(t))
	require.NoError(t, err)
	return h
}

// validators returns the powers in the consensus set at a height by address.
func (c chain) validators(t *testing.T, height int64) map[string]int64 {
	t.Helper()
	powers, err := c.Power(request(t), height)
	require.NoError(t, err)
	return powers
}

// signers returns who signed the block at a height.
func (c chain) signers(t *testing.T, height int64) []string {
	t.Helper()
	commit, err := c.Commit(request(t), height)
	require.NoError(t, err)
	return commit.Signers
}

// settledChain waits until n validators have signed the last ten blocks, so that
// nobody counts as silent.
func (d *demo) settledChain(t *testing.T, n int) {
	t.Helper()
	observe.Until(t, runLimit, lookEvery, "signatures of all", func(ctx context.Context) error {
		return d.chain().Lately(ctx, 10, func(c chainview.Commit) bool { return len(c.Signers) == n })
	})
}

// waiting counts the transactions in the blocks after a height, and those that
// wait for a block.
func (c chain) waiting(ctx context.Context, after int64) (int64, error) {
	var pool struct {
		N int64 `json:"n_txs,string"`
	}
	if err := c.RPC(ctx, "num_unconfirmed_txs", nil, &pool); err != nil {
		return 0, err
	}
	head, err := c.Height(ctx)
	if err != nil {
		return 0, err
	}
	blocks, err := c.Blocks(ctx, after+1, head)
	n := pool.N
	for _, b := range blocks {
		n += b.Txs
	}
	return n, err
}

// blocks returns the blocks of the heights from to to, oldest first.
func (c chain) blocks(t *testing.T, from, to int64) []chainview.Block {
	t.Helper()
	out, err := c.Blocks(request(t), from, to)
	require.NoError(t, err)
	return out
}

// txs counts the transactions in the blocks after a height, up to now.
func (c chain) txs(t *testing.T, after int64) (n int64) {
	t.Helper()
	for _, b := range c.blocks(t, after+1, c.heightNow(t)) {
		n += b.Txs
	}
	return n
}

// sequence is how many transactions an operator's account has sent.
func (c chain) sequence(t *testing.T, operator string) string {
	t.Helper()
	_, data, err := bech32.Decode(operator)
	require.NoError(t, err)
	account, err := bech32.Encode("cosmos", data)
	require.NoError(t, err)
	var s struct {
		Account struct{ Sequence string }
	}
	require.NoError(t, c.REST(request(t), "cosmos/auth/v1beta1/accounts/"+account, &s))
	return s.Account.Sequence
}

// firstOut returns the first height in (in, out] whose set is without the
// address; it is in the set at in and not at out, and left once in between.
func (c chain) firstOut(t *testing.T, address string, in, out int64) int64 {
	t.Helper()
	require.Contains(t, c.validators(t, in), address, "at height %d", in)
	require.NotContains(t, c.validators(t, out), address, "at height %d", out)
	return in + 1 + int64(sort.Search(int(out-in-1), func(i int) bool {
		_, is := c.validators(t, in+1+int64(i))[address]
		return !is
	}))
}

// pulse samples the height of the chain while something else happens.
type pulse struct {
	cancel  context.CancelFunc
	done    chan struct{}
	mu      sync.Mutex
	from    int64
	last    int64
	grownAt time.Time
	gap     time.Duration // longest time without a new block
	fails   int
	err     error
}

const pulseEvery = 500 * time.Millisecond

func (d *demo) watchHeights(t *testing.T) *pulse {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	p := &pulse{cancel: cancel, done: make(chan struct{}), grownAt: time.Now()}
	p.from = d.chain().heightNow(t)
	p.last = p.from
	go func() {
		defer close(p.done)
		for tick := time.Tick(pulseEvery); ctx.Err() == nil; <-tick {
			h, err := d.chain().Height(ctx)
			p.note(ctx, h, err)
		}
	}()
	t.Cleanup(func() { p.stop() })
	return p
}

func (p *pulse) note(ctx context.Context, h int64, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case err != nil && ctx.Err() == nil:
		p.fails, p.err = p.fails+1, err
	case err == nil && h > p.last:
		p.gap = max(p.gap, time.Since(p.grownAt))
		p.last, p.grownAt = h, time.Now()
	}
}

func (p *pulse) stop() *pulse {
	p.cancel()
	<-p.done
	return p
}

// longestPause is the longest time between two blocks by their own headers.
func longestPause(blocks []chainview.Block) (pause time.Duration) {
	for i := 1; i < len(blocks); i++ {
		pause = max(pause, blocks[i].Time.Sub(blocks[i-1].Time))
	}
	return pause
}

// heightAt is the last of the blocks that was there at a moment: a block's
// header bears the time at which the one before it was decided, so the chain may
// be one block further, never less far.
func heightAt(blocks []chainview.Block, at time.Time) (int64, error) {
	for _, b := range slices.Backward(blocks) {
		if !b.Time.After(at) {
			return b.Height, nil
		}
	}
	return 0, errors.New("before the first block")
}
