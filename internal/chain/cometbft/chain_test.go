//go:build chain

package cometbft

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/keys"
	"github.com/rollcall-dev/rollcall/test/conformance"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

func TestConformance(t *testing.T) {
	t.Parallel()
	_, c := localnet.Conformance(t, localnet.Options{App: "kvstore"})
	c.Name, c.StakeAmount, c.StatusAfterUnstake = "cometbft", "100power", chain.Unstaked
	c.New = func(chainID string, endpoints []chain.Endpoint) (chain.Adapter, error) {
		return New(nil, chainID, endpoints)
	}
	conformance.Run(t, *c)
}

func TestAChainThatMakesBlocksOnlyForTransactions(t *testing.T) {
	t.Parallel()
	n := localnet.Start(t, localnet.Options{App: "kvstore", Genesis: 2, Accounts: 3})
	n.WaitHeight(0, 3)
	for i := range 2 {
		n.StopNode(i, syscall.SIGTERM)
	}
	for i := range 3 {
		n.Configure(i, "config.toml", "consensus.create_empty_blocks = false")
		n.StartNode(i)
	}
	a, err := New(nil, n.ChainID, []chain.Endpoint{chain.Endpoint(n.RPC(0)), chain.Endpoint(n.RPC(1))})
	require.NoError(t, err)
	n.Eventually("the chain waits for a transaction", func(ctx context.Context) error {
		p, err := a.Phase(ctx, a.Endpoints()[0])
		if err == nil && p != chain.PhaseIdle {
			err = fmt.Errorf("phase %d", p)
		}
		return err
	})
	staked, err := a.Stake(t.Context(), chain.StakeRequest{Keys: n.Validator(2), Amount: "1"})
	require.NoError(t, err)
	require.True(t, staked.Sent)
	left, err := a.Unstake(t.Context(), chain.OperatorRequest{Keys: n.Validator(2)})
	require.NoError(t, err)
	require.True(t, left.Sent)
}

// Each of these changes stops the application for good when it gets into a block
// (in the same order: CometBFT says "invalid size", "failed to find validator",
// "empty set", "duplicate entry" and "exceeds"). None of them gets there.
func TestChangesThatWouldStopTheChainAreNotSent(t *testing.T) {
	t.Parallel()
	n := localnet.Start(t, localnet.Options{App: "kvstore", Genesis: 1, Accounts: 2})
	a, err := New(nil, n.ChainID, []chain.Endpoint{chain.Endpoint(n.RPC(0))})
	require.NoError(t, err)
	n.StartNode(1)
	n.WaitSynced(1)
	only, other := n.Validator(0), n.Validator(1)
	ctx := t.Context()
	stake := func(v keys.Validator, amount string) chain.StakeRequest {
		return chain.StakeRequest{Keys: v, Amount: amount, Origin: chain.Origin{OnSending: func(string) { t.Errorf("stake %s was sent", amount) }}}
	}
	alive := func() { n.WaitHeight(0, n.Height(0)+3) }

	t.Run("a key of another size", func(t *testing.T) {
		short := other
		short.Consensus = short.Consensus[:10]
		_, err := a.Stake(ctx, stake(short, "1"))
		require.True(t, fault.HasCode(err, fault.Config), "%v", err)
		require.ErrorContains(t, err, "10 bytes instead of 32")
		alive()
	})
	t.Run("the removal of one that isn't in the set", func(t *testing.T) {
		r, err := a.Unstake(ctx, chain.OperatorRequest{Keys: other, Origin: stake(other, "0").Origin})
		require.NoError(t, err)
		require.False(t, r.Sent)
		alive()
	})
	t.Run("the removal of the last one", func(t *testing.T) {
		_, err := a.Unstake(ctx, chain.OperatorRequest{Keys: only, Origin: stake(only, "0").Origin})
		require.True(t, fault.HasCode(err, fault.Refused), "%v", err)
		require.ErrorContains(t, err, "the last validator in the set")
		alive()
	})
	t.Run("more power than CometBFT allows", func(t *testing.T) {
		for amount, code := range map[string]fault.Code{
			strconv.FormatInt(maxPower, 10): fault.Refused, strconv.FormatInt(maxPower+1, 10): fault.Config, "99999999999999999999": fault.Config, "0": fault.Config, "-1": fault.Config,
		} {
			_, err := a.Stake(ctx, stake(other, amount))
			require.True(t, fault.HasCode(err, code), "%s: %v", amount, err)
		}
		alive()
	})
	t.Run("two changes of one validator in a block", func(t *testing.T) {
		var wg sync.WaitGroup
		for _, power := range []string{"1", "2", "3"} {
			wg.Go(func() {
				_, err := a.Stake(ctx, chain.StakeRequest{Keys: other, Amount: power})
				if err != nil {
					t.Errorf("stake %s: %v", power, err)
				}
			})
		}
		wg.Wait()
		alive()
	})
	t.Run("a validator that goes and comes in the same moment", func(t *testing.T) {
		r, err := a.Unstake(ctx, chain.OperatorRequest{Keys: other})
		require.NoError(t, err)
		require.True(t, r.Sent)
		again, err := a.Stake(ctx, chain.StakeRequest{Keys: other, Amount: "1"})
		require.NoError(t, err)
		require.True(t, again.Sent)
		require.GreaterOrEqual(t, again.Height, r.Effective-1, "the first change was effective before the second")
		alive()
	})
	t.Run("an application that keeps its validators otherwise", func(t *testing.T) {
		cosmos := localnet.Start(t, localnet.Options{Genesis: 1, Accounts: 1})
		a, err := New(nil, cosmos.ChainID, []chain.Endpoint{chain.Endpoint(cosmos.RPC(0))})
		require.NoError(t, err)
		_, err = a.Stake(context.WithoutCancel(ctx), stake(other, "1"))
		require.True(t, fault.HasCode(err, fault.Config), "%v", err)
		require.ErrorContains(t, err, "does not store validators as kvstore does")
	})
}
