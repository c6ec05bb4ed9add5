//go:build chain

package localnet_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

func awaitLog(t *testing.T, n *localnet.Network, i int, text string) {
	t.Helper()
	n.Eventually(fmt.Sprintf("node %d logs %q", i, text), func(context.Context) error {
		if !strings.Contains(logOf(t, n, i), text) {
			return fmt.Errorf("its last line is %s", lastLine(t, n, i))
		}
		return nil
	})
}

func TestANewNodeUsesStateSyncAlthoughItsSiblingRestarts(t *testing.T) {
	t.Parallel()
	const blockTime, duringSearch, beforeStart, losesWitness, witness = 300 * time.Millisecond, 1, 2, 3, 4
	n := localnet.Start(t, localnet.Options{Genesis: 1, Accounts: 5, BlockTime: blockTime})
	ageChain(t, n, blockTime, 620)

	require.NoError(t, os.Remove(settingsFile(n, witness, nodeapi.SyncModeEntry)))
	n.StartNode(witness)
	awaitManyBlocks(n, witness, n.Height(0))
	n.WaitSynced(witness)
	introduce(t, n, witness, losesWitness)
	n.StartNode(losesWitness)
	awaitLog(t, n, losesWitness, "Discovered new snapshot")
	n.StopNode(witness, syscall.SIGTERM)
	n.WaitSynced(losesWitness)
	firstBlocks := map[string]int64{"one of two": earliest(t, n, losesWitness)}
	n.StopNode(losesWitness, syscall.SIGTERM)

	n.StartNode(duringSearch)
	awaitLog(t, n, duringSearch, "Discovered new snapshot")
	n.StopNode(0, syscall.SIGTERM)
	n.StartNode(beforeStart)
	awaitLog(t, n, duringSearch, "the state sync has failed")
	n.StartNode(0)

	for name, i := range map[string]int{"during the search": duringSearch, "before the start": beforeStart} {
		n.WaitSynced(i)
		firstBlocks[name] = earliest(t, n, i)
	}
	require.Contains(t, logOf(t, n, losesWitness), "the state sync has failed", "the first attempt")
	for _, first := range firstBlocks {
		require.Greater(t, first, int64(400), "the first blocks, by when the sibling has stopped: %v", firstBlocks)
	}
}
