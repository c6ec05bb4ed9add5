//go:build chain

package localnet_test

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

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
	const blockTime, duringSearch, beforeStart = 300 * time.Millisecond, 1, 2
	n := localnet.Start(t, localnet.Options{Genesis: 1, Accounts: 3, BlockTime: blockTime})
	ageChain(t, n, blockTime, 620)

	n.StartNode(duringSearch)
	awaitLog(t, n, duringSearch, "Discovered new snapshot")
	n.StopNode(0, syscall.SIGTERM)
	n.StartNode(beforeStart)
	awaitLog(t, n, duringSearch, "the state sync has failed")
	n.StartNode(0)

	firstBlocks := map[string]int64{}
	for name, i := range map[string]int{"during the search": duringSearch, "before the start": beforeStart} {
		n.WaitSynced(i)
		firstBlocks[name] = earliest(t, n, i)
	}
	for _, first := range firstBlocks {
		require.Greater(t, first, int64(400), "the first blocks, by when the sibling has stopped: %v", firstBlocks)
	}
}
