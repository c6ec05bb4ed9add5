//go:build chain

package localnet_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/localnet"
)

func TestAVolumeFromBeforeAResetDoesNotReachTheNewChain(t *testing.T) {
	t.Parallel()
	n := localnet.Start(t, localnet.Options{Genesis: 1, Accounts: 2})
	const validator, leftover = 0, 1
	const refusal = "belongs to a previous history"
	n.StartNode(leftover)
	n.WaitHeight(leftover, 30)
	n.StopNode(leftover, syscall.SIGTERM)
	previous := n.Height(validator)
	n.EndNode(validator)
	require.NoError(t, os.RemoveAll(filepath.Join(n.Node(validator).Home, "data")))
	n.StartNode(validator)

	for _, height := range []int64{2, previous + 2} { // below the volume's height, and above it
		n.WaitHeight(validator, height)
		n.StartNode(leftover)
		requireExit(t, n, leftover, exitRefused, refusal)
		t.Log(lastLine(t, n, leftover))
	}

	require.NoError(t, os.RemoveAll(filepath.Join(n.Node(leftover).Home, "data")))
	n.StartNode(leftover)
	n.WaitSynced(leftover)
	n.StopNode(leftover, syscall.SIGTERM)
	n.StartNode(leftover)
	n.WaitHeight(leftover, n.Height(validator)+2)
}
