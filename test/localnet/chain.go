package localnet

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/chainview"
	"github.com/rollcall-dev/rollcall/test/observe"
)

// View is the chain as node i has it.
func (n *Network) View(i int) chainview.Node { return chainview.At(n.facts[i].IP) }

// Height is the latest block of node i.
func (n *Network) Height(i int) int64 {
	n.t.Helper()
	status, err := n.View(i).Status(n.t.Context())
	require.NoError(n.t, err, "node %d", i)
	return status.Height
}

// WaitHeight waits until node i has block h and returns its latest height.
func (n *Network) WaitHeight(i int, h int64) int64 {
	n.t.Helper()
	var height int64
	n.Eventually(fmt.Sprintf("node %d reaches height %d", i, h), func(ctx context.Context) error {
		status, err := n.View(i).Status(ctx)
		if err != nil {
			return err
		}
		height = status.Height
		if height < h {
			return fmt.Errorf("height is %d", height)
		}
		return nil
	})
	return height
}

// WaitSynced waits until node i is within one block of node 0, or of node 1
// when i is 0, and not catching up. The node's own word alone is not enough: it
// may say so while it is many blocks behind.
func (n *Network) WaitSynced(i int) {
	n.t.Helper()
	other := 0
	if i == 0 {
		other = 1
	}
	n.Eventually(fmt.Sprintf("node %d is in sync with node %d", i, other), func(ctx context.Context) error {
		head, err := n.View(other).Status(ctx)
		if err != nil {
			return err
		}
		own, err := n.View(i).Status(ctx)
		if err != nil {
			return err
		}
		if own.CatchingUp || own.Height < 1 || own.Height < head.Height-1 {
			return fmt.Errorf("height %d of %d, catching up: %t", own.Height, head.Height, own.CatchingUp)
		}
		return nil
	})
}

// Eventually repeats a check until it returns nil; the limit is two minutes and
// five blocks.
// What names the wished-for state; the failure shows the last error.
func (n *Network) Eventually(what string, check func(context.Context) error) {
	n.t.Helper()
	observe.Until(n.t, n.limit, pollEvery, what, check)
}

// Power returns the voting powers in the consensus set at a height by address, as node 0 has it.
func (n *Network) Power(t testing.TB, height int64) map[string]int64 {
	t.Helper()
	powers, err := n.View(0).Power(t.Context(), height)
	require.NoError(t, err)
	return powers
}

// Signed reports whether a key has signed the block at a height, as node 0 has it.
func (n *Network) Signed(t testing.TB, address string, height int64) bool {
	t.Helper()
	c, err := n.View(0).Commit(t.Context(), height)
	require.NoError(t, err)
	return slices.Contains(c.Signers, address)
}

// WaitSigned waits until these validators have signed so many of the last blocks, as the first
// of them tells.
func (n *Network) WaitSigned(blocks int64, ordinals ...int) {
	n.t.Helper()
	n.Eventually(fmt.Sprint("signatures of validators ", ordinals), func(ctx context.Context) error {
		return n.View(ordinals[0]).Lately(ctx, blocks, func(c chainview.Commit) bool {
			return !slices.ContainsFunc(ordinals, func(i int) bool { return !slices.Contains(c.Signers, n.facts[i].ConsensusAddress) })
		})
	})
}
