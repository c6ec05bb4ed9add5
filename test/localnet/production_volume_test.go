//go:build chain && long

package localnet_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/test/localnet"
)

// limitVolume moves a node's home to a file system of a fixed size.
func limitVolume(t *testing.T, home string, bytes int) {
	t.Helper()
	content := home + ".content"
	require.NoError(t, os.Rename(home, content))
	require.NoError(t, os.Mkdir(home, 0o700))
	require.NoError(t, syscall.Mount("tmpfs", home, "tmpfs", 0, fmt.Sprint("size=", bytes)))
	t.Cleanup(func() { require.NoError(t, syscall.Unmount(home, syscall.MNT_DETACH)) })
	require.NoError(t, os.CopyFS(home, os.DirFS(content)))
}

func usedShare(t *testing.T, home string) float64 {
	t.Helper()
	var stat syscall.Statfs_t
	require.NoError(t, syscall.Statfs(home, &stat))
	return 1 - float64(stat.Bavail)/float64(stat.Blocks)
}

// The volume, the retention and the age of evidence are those of a default devnet, divided by scale.
func TestProductionVolumeLevelsOff(t *testing.T) {
	t.Parallel()
	if !inOwnNamespaces(t) {
		return
	}
	const scale, volumeBytes, blocks, states = 256, 20 << 30, 604_800, 20_000
	n := localnet.Start(t, localnet.Options{Genesis: 1, Accounts: 2, BlockTime: -1, Prepare: func(n *localnet.Network) {
		keepFewStates(t, n, 0)
		replaceSetting(t, n, 0, "pruning-keep-recent", strconv.Quote(strconv.Itoa(states/scale)))
		replaceSetting(t, n, 0, "min-retain-blocks", strconv.Itoa(blocks/scale))
		n.Configure(0, "config.toml", `log_level = "error"`)
		genesis := filepath.Join(filepath.Dir(n.Node(0).Home), "genesis.json")
		editFile(t, genesis, `"100000"`, strconv.Quote(strconv.Itoa(100_000/scale)))
		editFile(t, genesis, `"172800000000000"`, strconv.Quote(strconv.FormatInt(int64(time.Second), 10)))
		limitVolume(t, n.Node(0).Home, volumeBytes/scale)
	}})
	hash := sendTokens(t, n)

	// The use has levelled off if each deletion of the leftovers returns it to the same level.
	var peak float64
	var afterDeletion []float64
	for height := int64(0); len(afterDeletion) < 2; {
		height = n.WaitHeight(0, height+200)
		used := usedShare(t, n.Node(0).Home)
		require.Less(t, used, 0.99, "at height %d", height)
		peak = max(peak, used)
		if strings.Count(logOf(t, n, 0), "restarting the chain binary") > len(afterDeletion) {
			height = n.WaitHeight(0, height+200)
			afterDeletion = append(afterDeletion, usedShare(t, n.Node(0).Home))
			t.Logf("height %d: %.0f%% used after a deletion, and at most %.0f%% before", height, 100*usedShare(t, n.Node(0).Home), 100*peak)
		}
	}
	require.Less(t, afterDeletion[1], 0.6)
	require.Positive(t, strings.Count(logOf(t, n, 0), `"database":"data/application.db","freed"`), "the deletions of commit info")
	require.GreaterOrEqual(t, n.Height(0)-earliest(t, n, 0), int64(blocks/scale-100), "the retained blocks")
	var answer struct{}
	require.NoError(t, n.View(0).RPC(t.Context(), "tx", map[string]string{"hash": "0x" + hash}, &answer), "the index of transactions stays")
}
