//go:build chain

package comet_test

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/chain/comet"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

func TestARealNode(t *testing.T) {
	t.Parallel()
	started := time.Now()
	n := localnet.Start(t, localnet.Options{Genesis: 4, Accounts: 5})
	e := chain.Endpoint(n.RPC(0))
	c := comet.New()
	ctx := t.Context()
	n.WaitHeight(0, 8)

	t.Run("it says who it is and where it stands", func(t *testing.T) {
		node, err := c.Node(ctx, e)
		require.NoError(t, err)
		require.Equal(t, n.ChainID, node.ChainID)
		require.Equal(t, n.Node(0).NodeID, node.NodeID)
		require.Equal(t, n.Node(0).ConsensusAddress, node.Address)
		require.EqualValues(t, 100, node.VotingPower)
		require.Equal(t, 3, node.Peers)
		require.GreaterOrEqual(t, node.Height, int64(8))
		require.WithinRange(t, node.BlockTime, started, time.Now())
		require.Len(t, node.AppHash, 64)
		require.True(t, strings.HasPrefix(node.Version, "0.38."), node.Version)
	})

	t.Run("the set at a height, and at the latest", func(t *testing.T) {
		for _, height := range []int64{1, 5, 0} {
			s, err := c.Set(ctx, e, height)
			require.NoError(t, err)
			if height > 0 {
				require.Equal(t, height, s.Height)
			}
			require.Len(t, s.Members, 4)
			require.EqualValues(t, 400, s.TotalPower())
			m, ok := s.Find(n.Node(2).ConsensusAddress)
			require.True(t, ok)
			require.Len(t, m.PubKey, 32)
		}
	})

	t.Run("commits match the chain's own view, absent ones by their index", func(t *testing.T) {
		n.StopNode(2, syscall.SIGTERM)
		stopped := n.Height(0)
		n.WaitHeight(0, stopped+6)
		commits, err := c.Commits(ctx, e, stopped-2, stopped+4)
		require.NoError(t, err)
		require.Len(t, commits, 7)
		for _, got := range commits {
			require.Len(t, got.Votes, 4, "absent ones are there by their address")
			for i := range 4 {
				address := n.Node(i).ConsensusAddress
				require.Equal(t, n.Signed(t, address, got.Height), got.Signed(address), "height %d, validator %d: %v", got.Height, i, got.Votes)
			}
		}
		require.Equal(t, chain.VoteAbsent, commits[6].Votes[n.Node(2).ConsensusAddress])
		n.StartNode(2)
		n.WaitSynced(2)
	})

	t.Run("heights that aren't there", func(t *testing.T) {
		node, err := c.Status(ctx, e)
		require.NoError(t, err)
		_, err = c.Set(ctx, e, node.Height+1000)
		require.ErrorIs(t, err, comet.ErrFutureHeight)
		require.True(t, fault.HasCode(err, fault.Transient))
		_, err = c.Commits(ctx, e, node.Height, node.Height+1000)
		require.ErrorIs(t, err, comet.ErrFutureHeight)
		require.Eventually(t, func() bool {
			// The commit of the latest block, whichever that is by then.
			node, err := c.Status(ctx, e)
			require.NoError(t, err)
			_, err = c.Commits(ctx, e, node.Height, node.Height)
			return err != nil && strings.Contains(err.Error(), "is not final")
		}, 30*time.Second, 10*time.Millisecond)
	})

	t.Run("blocks and their results", func(t *testing.T) {
		i, err := c.TxIndexInBlock(ctx, e, 3, strings.Repeat("AB", 32))
		require.NoError(t, err)
		require.Equal(t, -1, i)
		_, err = c.TxResultInBlock(ctx, e, 3, 0)
		require.ErrorIs(t, err, comet.ErrNoTx, "an empty block")
		_, err = c.Tx(ctx, e, strings.Repeat("AB", 32))
		require.ErrorIs(t, err, comet.ErrNoTx)
	})

	t.Run("a query the application refuses is a result", func(t *testing.T) {
		q, err := c.ABCIQuery(ctx, e, "/no/such/path", nil, 0)
		require.NoError(t, err)
		require.NotZero(t, q.Code)
		require.NotEmpty(t, q.Log)
	})

	t.Run("a REST port isn't RPC", func(t *testing.T) {
		_, err := c.Status(ctx, chain.Endpoint(n.REST(0)))
		require.ErrorIs(t, err, comet.ErrInvalidResponse)
		require.True(t, fault.HasCode(err, fault.Chain))
		require.ErrorContains(t, err, n.REST(0))
	})

	t.Run("a node that catches up says so or is behind", func(t *testing.T) {
		n.StartNode(4)
		n.WaitSynced(4)
		node, err := c.Node(ctx, chain.Endpoint(n.RPC(4)))
		require.NoError(t, err)
		require.Zero(t, node.VotingPower)
		require.Positive(t, node.Peers)
	})

	t.Run("a node that ended doesn't answer", func(t *testing.T) {
		n.StopNode(4, syscall.SIGKILL)
		_, err := c.Status(ctx, chain.Endpoint(n.RPC(4)))
		require.True(t, fault.HasCode(err, fault.Transient), "%v", err)
		require.ErrorContains(t, err, n.RPC(4))
		// EOF when the kept connection is found broken first.
		require.Regexp(t, "connection refused|EOF|connection reset", err.Error())
	})
}
