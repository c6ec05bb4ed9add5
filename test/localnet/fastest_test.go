//go:build chain

package localnet_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/nodeapi"
	"github.com/rollcall-dev/rollcall/internal/wrapper/resync"
	"github.com/rollcall-dev/rollcall/test/localnet"
)

func settingsFile(n *localnet.Network, i int, entry string) string {
	return filepath.Join(n.Node(i).Home, "settings", entry)
}

// ageChain has the only validator produce blocks without a pause up to a height, and then at its usual pace again.
func ageChain(t *testing.T, n *localnet.Network, blockTime time.Duration, height int64) {
	t.Helper()
	file := settingsFile(n, 0, "config.toml")
	usual, err := os.ReadFile(file)
	require.NoError(t, err)
	restartWith := func(settings string) {
		n.StopNode(0, syscall.SIGTERM)
		require.NoError(t, os.WriteFile(file, []byte(settings), 0o600))
		n.StartNode(0)
	}
	restartWith(strings.Replace(string(usual), fmt.Sprintf("timeout_commit = %q", blockTime), `timeout_commit = "1ms"`, 1))
	awaitManyBlocks(n, 0, height)
	restartWith(string(usual))
	n.WaitHeight(0, height)
}

// awaitManyBlocks waits for a height for as long as node i advances.
func awaitManyBlocks(n *localnet.Network, i int, height int64) {
	for reached := int64(0); reached < height; {
		reached = n.WaitHeight(i, min(height, reached+50))
	}
}

func logOf(t *testing.T, n *localnet.Network, i int) string {
	t.Helper()
	log, err := os.ReadFile(n.LogPath(i))
	require.NoError(t, err)
	return string(log)
}

func TestANodeOnAnOldChainTakesTheFasterWay(t *testing.T) {
	t.Parallel()
	const (
		blockTime = 300 * time.Millisecond
		// Each node is one case.
		outdated, empty, withoutSetting, failsEmpty, failsOutdated, neededForHistory = 1, 2, 3, 4, 5, 6
		// The light client rejects every block under this setting.
		breakStateSync = `statesync.trust_period = "1ns"`
	)
	n := localnet.Start(t, localnet.Options{Genesis: 1, Accounts: 7, BlockTime: blockTime})
	introduce(t, n, withoutSetting, outdated, failsOutdated)
	n.Configure(failsEmpty, "config.toml", breakStateSync)
	n.Configure(failsOutdated, "config.toml", breakStateSync)
	require.NoError(t, os.Remove(settingsFile(n, withoutSetting, nodeapi.SyncModeEntry)))

	n.StartNode(outdated)
	n.StartNode(failsOutdated)
	n.StartNode(neededForHistory)
	stoppedAt := map[int]resync.Head{}
	for _, i := range []int{outdated, neededForHistory, failsOutdated} {
		n.WaitSynced(i)
		require.EqualValues(t, 1, earliest(t, n, i), "on a new chain, a replay is faster")
		n.StopNode(i, syscall.SIGTERM)
		head, err := resync.ReadHead(n.Node(i).Home)
		require.NoError(t, err)
		stoppedAt[i] = head
	}
	hash := sendTokens(t, n)
	ageChain(t, n, blockTime, n.Height(0)+620)

	for _, i := range []int{empty, withoutSetting, failsEmpty} {
		n.StartNode(i)
	}
	n.WaitSynced(empty)
	require.Greater(t, earliest(t, n, empty), int64(400))
	require.NoError(t, findTransaction(t.Context(), throughService(t, n, empty), hash))
	awaitManyBlocks(n, withoutSetting, n.Height(0))
	n.WaitSynced(withoutSetting) // the second node with the whole history
	n.Eventually("the stopped nodes' data to be older than in an ordinary restart", func(context.Context) error {
		if age := time.Since(stoppedAt[failsOutdated].Time); age < 10*time.Second {
			return fmt.Errorf("it is %s old", age)
		}
		return nil
	})
	n.StartNode(outdated)
	n.StartNode(failsOutdated)
	n.StartNode(neededForHistory) // it knows only one sibling

	n.WaitSynced(outdated)
	require.Greater(t, earliest(t, n, outdated), int64(400))
	require.Equal(t, stoppedAt[outdated].Height, nodeapi.ParseReports(logOf(t, n, outdated)).Prepared.SetAsideHeight)
	n.Eventually("the deletion of the outdated data", func(context.Context) error {
		if _, err := os.Stat(filepath.Join(n.Node(outdated).Home, "old-data")); !os.IsNotExist(err) {
			return errors.New("old-data exists")
		}
		return nil
	})

	for _, i := range []int{withoutSetting, failsEmpty, failsOutdated, neededForHistory} {
		awaitManyBlocks(n, i, n.Height(0))
		require.EqualValues(t, 1, earliest(t, n, i), "node %d", i)
		require.Equal(t, i == failsEmpty || i == failsOutdated, strings.Contains(logOf(t, n, i), "the state sync has failed: replaying the blocks instead"), "node %d", i)
	}
	require.NotEmpty(t, nodeapi.ParseReports(logOf(t, n, failsEmpty)).Prepared.FailedSync)
	_, lastStart, _ := strings.Cut(logOf(t, n, failsOutdated), "replaying the blocks instead")
	require.Regexp(t, fmt.Sprintf(`appHeight\S*?%d\b`, stoppedAt[failsOutdated].Height), lastStart, "the replay continues from the previous data")
}
